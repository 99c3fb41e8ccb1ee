package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestEveryByte has keys and values of all bytes on every page, and follows its links.
func TestEveryByte(t *testing.T) {
	s := start(t)
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	evil := `<script>alert(1)</script>"'><img src=x onerror=alert(1)>`
	b := s.browser()
	for _, key := range []string{"/x/" + string(every), string(every), "/x/" + evil, "/x/{{.}}", "a+b%41 &c=d#e?f", "..", "/../x", "//"} {
		s.put(key, evil)
		at := url.QueryEscape(key)
		for _, target := range []string{"/keys?prefix=" + at, "/key?key=" + at, "/edit?key=" + at, "/delete?key=" + at, "/edit?prefix=" + at} {
			page := b.open(http.StatusOK, target)
			if strings.Contains(page, "<script>") || strings.Contains(page, "<img") {
				t.Fatalf("%s has markup from the store:\n%s", target, page)
			}
		}
		if got := b.open(http.StatusOK, "/value?key="+at); !strings.HasSuffix(got, "\r\n\r\n"+evil) {
			t.Errorf("%q: the file is %q", key, got)
		}
		b.save(b.submit(b.open(http.StatusOK, "/edit?key="+at), "value", "new"))
		if got := s.value(key); got != "new" {
			t.Errorf("%q is %q after it was edited", key, got)
		}
		b.read(http.StatusSeeOther, b.submit(b.open(http.StatusOK, "/delete?key="+at)))
		if got := s.value(key); got != "gone" {
			t.Errorf("%q is %q after it was deleted", key, got)
		}
	}
}
