package syntax

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestErrorsNameTheLine(t *testing.T) {
	for _, c := range []struct {
		format Format
		text   string
		line   int
	}{
		{JSON, "\n{\"a\": 1,\n}", 3},
		{JSON, "", 1},
		{YAML, "a: b: c", 1},
		{YAML, "a:\n  b: 1\n  c: 2\n  d: 3\n e: 4\nf: 5\n", 5},
		{YAML, "a:\n  - 1\n  - 2\n  b: 3\nc: 4\n", 4},
		{YAML, "a: 1\r\nb:\r\n\tc: 2\r\n", 3},
		{YAML, "a: \"two\n  lines\"\nb: \"open\nc: 1\n", 3},
		{YAML, "a: 1\nb: *missing\nc: 2\n", 2},
		{YAML, "a: 1\n---\nb: 2\nc: d: e\n", 4},
		{YAML, "\ufeffa:\n  b: 1\n  b: 2\n", 3},
		{YAML, "a: !Ref x\n<<: {}\n<<: {}\n1: a\n'1': b\n---\n", 0},
		{YAML, "%YAML 1.1\n---\na: 1", 0},
		{YAML, "", 0},
		{TOML, "a = 1\nb = word\n", 2},
		{TOML, "a = 1\n\na = 2\n", 3},
		{TOML, "[a]\nb = 1\n[a]\n", 3},
		{TOML, "\ufeff[a]\r\nb = 1\r\n", 0},
	} {
		err := Check(c.format, []byte(c.text))
		if (err == nil) != (c.line == 0) || err != nil && err.Line != c.line {
			t.Errorf("%s %q: got %v, want line %d", c.format, c.text, err, c.line)
		}
	}
}

func TestJSONErrorsPointAtTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		`{"a": x}`:          "line 1, column 7: invalid character 'x'",
		`{"é": “b”}`:        "line 1, column 7: invalid character '“'",
		`["\u12zz"]`:        "line 1, column 3: invalid escape sequence",
		"[\"\\u1\n\n\n\"]":  "line 1, column 3: invalid escape sequence",
		"{}\n {}":           "line 2, column 2: invalid character '{'",
		"{\n":               "line 1, column 2: unexpected end of JSON input",
		`["é`:               "line 1, column 3: unexpected end of JSON input",
		`{"a": 1, "a": 2}`:  "",
		"[\"\xff\\ud800\"]": "",
	} {
		if err := Check(JSON, []byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestTOMLWithTooManyTablesIsNotParsed(t *testing.T) {
	if got := Detect("/a", []byte("b = 1\n"+strings.Repeat("a.", MaxTOMLItems)+"a = 1")); got != Text {
		t.Errorf("got %s", got)
	}
}

func TestTOMLErrorsQuoteKeys(t *testing.T) {
	line := `"\u001b[2J` + strings.Repeat("k", 1000) + "\" = 1\n"
	err := Check(TOML, []byte(line+line))
	if err == nil || !strings.Contains(err.Reason, `\x1b[2J`) || len(err.Reason) > 300 {
		t.Errorf("got %q", err)
	}
}

func TestYAMLErrorsNameInvisibleCauses(t *testing.T) {
	for text, want := range map[string]string{"a:\n\tb: 1": "tab", "a:\n  b:\u00a01\n  c: 2": "line 2 has a no-break space"} {
		if err := Check(YAML, []byte(text)); err == nil || !strings.Contains(err.Reason, want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCheckEdit(t *testing.T) {
	for _, c := range []struct{ key, before, after, want string }{
		{"/a", `{"a":1}`, `{"a":1,}`, "JSON"},
		{"/a", `{"a":1}`, `{'a':1}`, "JSON"},
		{"/a", `{"a":1}`, "{\"a\":1}\u00a0", "JSON"},
		{"/a", `{"a":1}`, "", "JSON"},
		{"/a", `[1]`, "\x00", "JSON"},
		{"/a", `"text"`, `"text`, "JSON"},
		{"/a", "", `[{"a":1},]`, "JSON"},
		{"/a.json", "", "\x00", "JSON"},
		{"/a.json", "// comment\n{}", "// comment\n[]", "JSON"},
		{"/a.YML", "a: 1", "a: b: c", "YAML"},
		{"/a.toml", "", "a = b", "TOML"},
		{"/a", "a: 1\nb: 2\n", "a: 1\n b: 2\n", "YAML"},
		{"/a", "[a]\nb = 1\n", "[a\nb = 1\n", "TOML"},
		{"/a", `{"a":1}`, `[2]`, ""},
		{"/a", "100", "off", ""},
		{"/a", "error: none", "error: disk: full", ""},
		{"/a", "{a: 1}", "{a: 2}", ""},
		{"/a", "", "[section]\na=b", ""},
		{"/a.yaml", `{"a":1}`, "a: 1", ""},
		{"/a.yaml/b", "", "a: b: c", ""},
	} {
		got := ""
		if err := CheckEdit(c.key, []byte(c.before), []byte(c.after)); err != nil {
			got = string(err.Format)
		}
		if got != c.want {
			t.Errorf("%s from %q to %q: got %q, want %q", c.key, c.before, c.after, got, c.want)
		}
	}
}

func TestHighlight(t *testing.T) {
	// The first letter of a class marks its tokens.
	for want, format := range map[string]Format{
		`{n‹"a"›: [l‹-1.5›, s‹"b\":"›, l‹null›]}`:                           JSON,
		"n‹a b›: http://h:80/#x c‹# y›\nn‹c›: [l‹1›, 1st, s‹'d'›]":          YAML,
		"- n‹a›: |\ns‹    b: 1\n›  n‹c›: l‹True›\n- it's 5":                 YAML,
		"n‹[a.b]› c‹# c›\r\nn‹d› = s‹'''›s‹\n›s‹e = 1'''›\nn‹f› = [l‹1_0›]": TOML,
		"a: 1\n\n": Text,
	} {
		text := strings.NewReplacer("n‹", "", "s‹", "", "l‹", "", "c‹", "", "›", "").Replace(want)
		var got strings.Builder
		for _, line := range Highlight(format, text) {
			for _, token := range line {
				if token.Class == Plain {
					got.WriteString(token.Text)
				} else {
					fmt.Fprintf(&got, "%.1s‹%s›", token.Class, token.Text)
				}
			}
		}
		if got.String() != want {
			t.Errorf("%s: got %q, want %q", format, &got, want)
		}
	}
}

// Highlighting never changes a text, and an error is always inside it.
func FuzzSyntax(f *testing.F) {
	for _, seed := range []string{`{"a": [1, "b"]}`, "a: |\n  b\nc: [1, 'd'] # e\r\n", "[a]\nb = \"\"\"\nc\"\"\"\n", "\xff\"\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if err := Check(JSON, []byte(text)); (err == nil) != json.Valid([]byte(text)) {
			t.Errorf("%q: got %v, but json.Valid disagrees", text, err)
		}
		for _, format := range []Format{Text, JSON, YAML, TOML} {
			var joined strings.Builder
			for _, line := range Highlight(format, text) {
				for _, token := range line {
					joined.WriteString(token.Text)
				}
			}
			if joined.String() != text {
				t.Errorf("%s: %q became %q", format, text, &joined)
			}
			if err := Check(format, []byte(text)); err != nil && (err.Line < 0 || err.Line > len(text)+1) {
				t.Errorf("%s: %q: %v", format, text, err)
			}
		}
	})
}
