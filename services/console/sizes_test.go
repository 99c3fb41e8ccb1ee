package console

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestFoldersShowTheirSizes(t *testing.T) {
	s := start(t)
	s.put("/a/x", strings.Repeat("v", 96))
	s.put("/b", "a key between folders")
	s.put("/c/gone", "1")
	must.Get(s.client.Delete(t.Context(), "/c/gone"))
	s.put("/d/x", strings.Repeat("v", 26))
	s.put("/d/x", strings.Repeat("v", 16))
	b := s.browser()
	for _, prefix := range []string{"", "/"} {
		page := b.open(http.StatusOK, href("/keys", "prefix", prefix))
		has(t, page, ">100\u2009B</span>", ">20\u2009B + 30\u2009B history</span>")
		lacks(t, page, "/c/", "be measured")
	}

	l := must.Get(list(t.Context(), s.client, "/", ""))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if l.measure(ended, s.client); l.Entries[0].Size != nil || !strings.Contains(l.Unmeasured, "in time") {
		t.Errorf("without time: %+v, %q", l.Entries[0].Size, l.Unmeasured)
	}
}
