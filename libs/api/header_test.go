package api_test

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/api"
)

var printable = regexp.MustCompile(`^[ -~]*$`)

func FuzzHeaderText(f *testing.F) {
	for _, s := range []string{"node-1", "café", "50%", "a%41", "\xff\x00\x7f\r\n", strings.Repeat("鍵", 400)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		value := api.HeaderText(s)
		if !printable.MatchString(value) || printable.MatchString(s) && value != s {
			t.Errorf("HeaderText(%q) = %q", s, value)
		}
		if got := api.ParseHeaderText(value); got != s && !strings.Contains(s, "%") {
			t.Errorf("ParseHeaderText(%q) = %q, want %q", value, got, s)
		}
		e := &api.Error{Kind: api.KindNotFound, Message: "no key " + s}
		for name, values := range e.Header() {
			if !printable.MatchString(values[0]) || len(values[0]) > 515 {
				t.Errorf("%s: %q", name, values[0])
			}
		}
		if got := api.ParseError(e.Header(), e.Body()); utf8.ValidString(s) && got.Message != e.Message {
			t.Errorf("the client gets the message %q, want %q", got.Message, e.Message)
		}
	})
}
