package console

import (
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
	must.In(t).Get(s.client.Delete(t.Context(), "/c/gone"))
	s.put("/d/x", strings.Repeat("v", 26))
	s.put("/d/x", strings.Repeat("v", 16))
	b := s.browser()
	for _, prefix := range []string{"", "/"} {
		page := b.open(http.StatusOK, href("/keys", "prefix", prefix))
		has(t, page, ">100\u2009B</span>", ">20\u2009B + 30\u2009B history</span>")
		lacks(t, page, "/c/", "be measured")
	}
}
