package keys

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

func TestPast(t *testing.T) {
	s := start(t)
	s.lives()
	described := func() string {
		t.Helper()
		now, err := s.client.Range(t.Context(), client.All(), client.CountOnly())
		must.OK(t, err)
		p, err := storedPast(t.Context(), s.client, "/k", now.Revision)
		must.OK(t, err)
		var b strings.Builder
		for _, v := range p.Versions {
			fmt.Fprintf(&b, "%d %s%v, ", v.Revision, v.Value, v.Deleted)
		}
		return b.String() + fmt.Sprint(p.Next, p.Compacted)
	}
	if got, want := described(), "7 threefalse, 5 true, 4 twofalse, 2 onefalse, 0 false"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	s.remove("/k")
	if got, want := described(), "9 true, 7 threefalse, 5 true, 4 twofalse, 2 onefalse, 0 false"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	must.OK(t, must.Err(s.client.Compact(t.Context(), 6, false)))
	if got, want := described(), "9 true, 7 threefalse, 0 true"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// A page lists all changes of its last revision, because the next page starts at the revision before.
func TestHistoryPageEndsWithAWholeRevision(t *testing.T) {
	s := start(t)
	first := s.put("/k", "first")
	remove := client.DeleteRange(client.Interval("/k", ""))
	must.OK(t, must.Err(s.client.Txn().Then(remove, client.Put("/k", []byte("brief")), remove).Commit(t.Context())))
	var last int64
	for range page.EntriesMax - 1 {
		last = s.put("/k", "later")
	}
	past, err := storedPast(t.Context(), s.client, "/k", last)
	must.OK(t, err)
	if len(past.Versions) != page.EntriesMax+2 || past.Next != first {
		t.Fatalf("%d versions and then revision %d, want %d and %d", len(past.Versions), past.Next, page.EntriesMax+2, first)
	}
	if got := past.Versions[page.EntriesMax].Value; string(got) != "brief" {
		t.Errorf("the put between the deletes has the value %q", got)
	}
}
