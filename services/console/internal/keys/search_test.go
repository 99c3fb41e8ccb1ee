package keys

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/console/internal/page"
	"github.com/kvorum/kvorum/services/console/internal/session"
)

// A search that reaches a limit continues without a gap or a repetition.
func TestSearchContinues(t *testing.T) {
	s := start(t)
	for _, key := range []string{"/a/Hit", "/b", "/c\xffhit", "/d", "/e/hit", "x/hit"} {
		s.put(key, "a hit")
	}
	v := &page.Visit{Site: &page.Site{}, Visitor: &session.Visitor{Client: s.client}, Ctx: t.Context()}
	for _, tt := range []struct {
		limits page.Scan
		pages  int
		want   string
	}{
		{page.Scan{KeysLeft: 2, BytesLeft: 100}, 3, "/a/Hit /c\xffhit /e/hit"},
		{page.Scan{KeysLeft: 100, BytesLeft: 1, Values: true}, 5, "/a/Hit /b /c\xffhit /d /e/hit"},
	} {
		var got []string
		pages := 0
		for from := "/"; from != ""; pages++ {
			f, err := search(v, new(tt.limits), "/", from, "hIT")
			must.OK(t, err)
			for _, e := range f.Entries {
				got = append(got, e.Key)
			}
			from = f.Next
		}
		if strings.Join(got, " ") != tt.want || pages != tt.pages {
			t.Errorf("%+v: %q on %d pages", tt.limits, got, pages)
		}
	}
}
