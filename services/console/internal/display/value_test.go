package display

import (
	"strings"
	"testing"
)

func TestForms(t *testing.T) {
	for _, tt := range []struct{ key, value, form, text, wrong string }{
		{"/a", "10.0.0.6", formText, "10.0.0.6", ""},
		{"/a", `{"b":12345678901234567890,"a":[]}`, FormJSON, "{\n  \"b\": 12345678901234567890,\n  \"a\": []\n}", ""},
		{"/a", "{\"a\": 1,\n}", formText, "{\"a\": 1,\n}", ""},
		{"/a.json", "\n{\"a\": 1,\n}", FormJSON, "\n{\"a\": 1,\n}", "at line 3, column 1"},
		{"/a.json", "x", FormJSON, "x", "at line 1, column 1"},
		{"/a", "{\"a\": [}", formText, "{\"a\": [}", "at line 1, column 8"},
		{"/a", "[section]\na=b", formText, "[section]\na=b", ""},
		{"/a", "[section]\na=1", "TOML", "[section]\na=1", ""},
		{"/a.toml", "\na=b", "TOML", "\na=b", "Invalid TOML at line 2"},
		{"/a", "a: 1\nb:\n  - c\n", "YAML", "a: 1\nb:\n  - c\n", ""},
		{"/a", "two\nlines", formText, "two\nlines", ""},
		{"/a.yaml", "a: b: c", "YAML", "a: b: c", "mapping values"},
		{"/a", "\x00", formHex, "00000000  00                                                |.|\n", ""},
		{"/a", "", formText, "", ""},
	} {
		got := Show(tt.key, []byte(tt.value)).View()
		if got.Form != tt.form || got.Text != tt.text || !strings.Contains(got.Wrong, tt.wrong) || (got.Wrong == "") != (tt.wrong == "") {
			t.Errorf("%s %q: %+v", tt.key, tt.value, got)
		}
	}
}

func TestDeepJSONIsShownAsStored(t *testing.T) {
	deep := strings.Repeat("[", 1000) + strings.Repeat("1,", 1000) + "1" + strings.Repeat("]", 1000)
	if got := Show("/a", []byte(deep)).View(); got.Text != deep || got.Form != FormJSON || got.Wrong != "" {
		t.Errorf("%d bytes are shown as %d bytes of %s: %s", len(deep), len(got.Text), got.Form, got.Wrong)
	}
	if got := Show("/a", []byte(`["\"`+deep[:3000]+`"]`)); !strings.HasPrefix(got.Text, "[\n  ") {
		t.Error("brackets in a string count as depth")
	}
}
