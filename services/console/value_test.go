package console

import (
	"strings"
	"testing"
)

func TestSyntaxError(t *testing.T) {
	for _, tt := range []struct {
		key, before, value string
		wrong              bool
	}{
		{"/a", `{"a":1}`, `{"a":1,}`, true},
		{"/a", `{"a":1}`, `{'a':1}`, true},
		{"/a", `{"a":1}`, "{\"a\":1}\u00a0", true},
		{"/a", `{"a":1}`, "", true},
		{"/a", `[1]`, "\x00", true},
		{"/a", `"text"`, `"text`, true},
		{"/a", "", `[{"a":1},]`, true},
		{"/a.json", "", "\x00", true},
		{"/a", `{"a":1}`, `[2]`, false},
		{"/a", "100", "off", false},
		{"/a", "{a: 1}", "{a: 2}", false},
		{"/a", "", "[section]\na=1", false},
		{"/a.yaml", `{"a":1}`, "a: 1", false},
	} {
		if got := syntaxError(tt.key, []byte(tt.before), []byte(tt.value)); (got != "") != tt.wrong {
			t.Errorf("%s from %q to %q: %q", tt.key, tt.before, tt.value, got)
		}
	}
}

func TestForms(t *testing.T) {
	for _, tt := range []struct{ key, value, form, text, wrong string }{
		{"/a", "10.0.0.6", formText, "10.0.0.6", ""},
		{"/a", `{"b":12345678901234567890,"a":[]}`, formJSON, "{\n  \"b\": 12345678901234567890,\n  \"a\": []\n}", ""},
		{"/a", "{\"a\": 1,\n}", formText, "{\"a\": 1,\n}", ""},
		{"/a.json", "\n{\"a\": 1,\n}", formText, "\n{\"a\": 1,\n}", "at line 3, column 1"},
		{"/a.json", "x", formText, "x", "at line 1, column 1"},
		{"/a", "{\"a\": [}", formText, "{\"a\": [}", "at line 1, column 8"},
		{"/a", "[section]\na=1", formText, "[section]\na=1", ""},
		{"/a", "a: 1\nb:\n  - c\n", formYAML, "a: 1\nb:\n  - c\n", ""},
		{"/a", "two\nlines", formText, "two\nlines", ""},
		{"/a.yaml", "a: b: c", formText, "a: b: c", "mapping values"},
		{"/a", "\x00", formHex, "00000000  00                                                |.|\n", ""},
		{"/a", "", formText, "", ""},
	} {
		got := show(tt.key, []byte(tt.value))
		if got.Form != tt.form || got.Text != tt.text || !strings.Contains(got.Wrong, tt.wrong) || (got.Wrong == "") != (tt.wrong == "") {
			t.Errorf("%s %q: %+v", tt.key, tt.value, got)
		}
	}
}
