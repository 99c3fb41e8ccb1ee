package shell

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestSplit(t *testing.T) {
	t.Setenv("HOME", "/h")
	for line, want := range map[string][]string{
		"":                       {""},
		"get  /a ":               {"get", "/a", ""},
		`get '/a b`:              {"get", "/a b"},
		`get "" /a\ b"\n\$"`:     {"get", "", `/a b\n$`},
		`~/a "$HOME" '$HOME' $H`: {"/h/a", "/h", "$HOME", "$H"},
		`get /a\`:                {"get", "/a"},
	} {
		if got, _ := Split(line); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// FuzzSplit checks that any line can be split, and that Split reads back what Continue wrote.
func FuzzSplit(f *testing.F) {
	f.Add("a 'b\" $(c) \\ `d` !e ü")
	f.Fuzz(func(t *testing.T, text string) {
		Split(text)
		if !utf8.ValidString(text) || strings.ContainsAny(text, "\t\n") {
			return
		}
		for quote, open := range map[string]byte{"": 0, "'": '\'', `"`: '"'} {
			line := quote + Continue(text, open)
			if got, left := Split(line); !slices.Equal(got, []string{text}) || left != open {
				t.Errorf("%s: %q, open %q", line, got, left)
			}
		}
	})
}
