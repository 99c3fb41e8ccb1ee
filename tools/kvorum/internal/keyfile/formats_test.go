package keyfile

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func parseText(f Format, text string) ([]Entry, error) {
	entries, _, err := parse(File{Name: "f", Format: f, Data: []byte(text)})
	return entries, err
}

func valuesOf(entries []Entry) map[string]string {
	values := map[string]string{}
	for _, e := range entries {
		values[e.Key] = string(e.Value)
	}
	return values
}

func TestFormats(t *testing.T) {
	type keys = map[string]string
	for _, c := range []struct {
		format Format
		text   string
		want   keys
		notice string // the end of the only one
	}{
		{JSON, "// c\n{\"url\": \"http://a/*b*/,}\", /* c */ \"l\": [1, // c\n 2,],}", keys{"url": "http://a/*b*/,}", "l": "[1,2]"}, ""},
		{JSON, "{\"a\": 1, // c\r\"b\": 2,\r\n}", keys{"a": "1", "b": "2"}, ""},
		{JSON, `{"a": {"b": null, "c": 1}, "d": {}}`, keys{"a/c": "1"}, `f: no value, so no key: "a/b", "d"`},
		{JSON, `[{"Key": "a", "Flags": 0, "Value": "MQ==", "LockIndex": 0, "CreateIndex": 5, "ModifyIndex": 5}]`, keys{"a": "1"}, ""},
		{YAML, "b: &b {x: 1}\na: ~\nc:\nd: {}\ne: {<<: *b, x: null}\nf: ''", keys{"b/x": "1", "f": ""}, `"a", "c", "d", "e/x"`},
		{YAML, "l: [True, TRUE, {a: False}, FALSE, !!bool No, Null, NULL, ~, 'False', !!str no, \"0x10\", 1.10]\nm: False\no: no",
			keys{"l": `[true,true,{"a":false},false,false,null,null,null,"False","no","0x10",1.10]`, "m": "False", "o": "no"}, ""},
		{YAML, "l:\n- no\n- 0x10\n- a: 007\n- [On, 22:22, +1, .inf, 1_000, 2001-01-01, 1.2.3, 80:8080]",
			keys{"l": `["no","0x10",{"a":"007"},["On","22:22","+1",".inf","1_000","2001-01-01","1.2.3","80:8080"]]`}, `"no" on line 2, "0x10" on line 3, "007" on line 4 and 5 more`},
		{TOML, "n = 1_000\nm = 0o644\nf = 1.0\ni = -inf\nd = 2001-02-03\nt = 2001-02-03T04:05:06+01:00\ns = '''\na\\n<'''\n[db.\"a.b\"]\non = true\n[[l]]\nx = [1.5, 04:05:06]\n[[l]]\n[e]",
			keys{"n": "1000", "m": "420", "f": "1.0", "i": "-inf", "d": "2001-02-03", "t": "2001-02-03T04:05:06+01:00", "s": `a\n<`, "db/a.b/on": "true", "l": `[{"x":[1.5,"04:05:06"]},{}]`}, `no key: "e"`},
		{Properties, "# c \\\r\n! c\r\na.b = ${x} # y \r\nc:1,\\\r\n  # 2\r\nlong\\\n name\\ x v\\\\\nflag\ne=\\u00e9\\ud83d\\ude00\\\\ud800\\t\\",
			keys{"a.b": "${x} # y ", "c": "1,# 2", "longname x": `v\`, "flag": "", "e": "é😀\\ud800\t"}, ""},
		{Properties, "a=1\na=2", keys{"a": "2"}, `the last value counts: "a"`},
		{Properties, "a\nb\nc\nd\na\nb\nc\nd", keys{"a": "", "b": "", "c": "", "d": ""}, `the last value counts: "a", "b", "c", "d"`},
		{Env, "A=a#\nB=b#\nC=c#\nD=d#", keys{"A": "a#", "B": "b#", "C": "c#", "D": "d#"}, ""},
		{Properties, `a="b","c"`, keys{"a": `"b","c"`}, ""},
		{Properties, `a="b"`, keys{"a": `"b"`}, `quotes are part of the value, as in Java: "a"`},
		{Properties, "a=\xe9", keys{"a": "é"}, "ISO 8859-1"},
		{YAML, "a: {b/c: 1}\nl: [{d/e: 1}]", keys{"a/b/c": "1", "l": `[{"d/e":1}]`}, `--escape-slashes keeps such names: "b/c"`},
		{Env, "A: b c\nB='it'\\''s'\nC=\"it's\"\nD='C:\\'\nE=$'\\e\\''\nexport A\nF # c", keys{"A": "b c", "B": "it's", "C": "it's", "D": `C:\`, "E": "\x1b'"}, `no key: "F"`},
		{Env, "export A=a b\nexport B=~/x\nC=a b\nexport D=d", keys{"A": "a b", "B": "~/x", "C": "a b", "D": "d"}, ""},
		{Env, "A='a\\\\b'\nB='${A}'\nC=a#b\nD=\"a\\nb\"\nE={\"a\": 1}", keys{"A": `a\\b`, "B": "${A}", "C": "a#b", "D": "a\nb", "E": `{"a": 1}`}, ""},
	} {
		entries, notices, err := Parse(File{Name: "f", Format: c.format, Data: []byte(c.text)})
		if got := valuesOf(entries); err != nil || !maps.Equal(got, c.want) || len(notices) != min(len(c.notice), 1) || !strings.HasSuffix(strings.Join(notices, ""), c.notice) {
			t.Errorf("%s: got %q, notices %q, %v", c.text, got, notices, err)
		}
	}
}

func TestDocuments(t *testing.T) {
	for document, want := range []string{"it has 2 YAML documents: choose one with --document N", "map[a:1]", "map[b:2]", "there is no YAML document 3"} {
		entries, _, err := Parse(File{Format: YAML, Data: []byte("---\n# c\n---\na: 1\n---\nb: 2\n---\n"), Document: document})
		if got := fmt.Sprint(valuesOf(entries), err); !strings.Contains(got, want) {
			t.Errorf("document %d: %s", document, got)
		}
	}
}

func TestFormatOf(t *testing.T) {
	for name, want := range map[string]Format{"a/tsconfig.JSONC": JSON, "a.yml.dist": YAML, "Cargo.toml": TOML, "a.properties": Properties, "php.ini": INI, ".env.ini": Env, ".env.prod.ini": Env,
		".env": Env, ".env.local": Env, "app.env.example": Env, ".env.json": JSON, "a.example": "", "json": ""} {
		if got := FormatOf(name); got != want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestTyped(t *testing.T) {
	entries := []Entry{{Key: "a", Value: []byte("1.10")}, {Key: "b", Value: []byte("007")}, {Key: "c", Value: []byte("false")},
		{Key: "d", Value: []byte(`[1,"no",{"x":null}]`)}, {Key: "e", Value: []byte("[1, 2]")}, {Key: "f", Value: []byte("null")}}
	for format, want := range map[Format]string{
		JSON: `{ "a": 1.10, "b": "007", "c": false, "d": [ 1, "no", { "x": null } ], "e": "[1, 2]", "f": "null" }`,
		YAML: `a: 1.10 b: "007" c: false d: - 1 - "no" - x: null e: "[1, 2]" f: "null"`,
	} {
		if text, err := Encode("/", format, entries, Style{Typed: true}); err != nil || strings.Join(strings.Fields(string(text)), " ") != want {
			t.Errorf("%s, %v", text, err)
		}
	}
	for _, value := range []string{"-0", "1e999", "[]", `["\u00e9","\/"]`, `["\ud800"]`, `[{"<<":{"a":1},"1":2,"null":3}]`, `[{"a":1,"a":2}]`, "[\"\xff\"]",
		strings.Repeat("[", maxDepth) + strings.Repeat("]", maxDepth), strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)} {
		roundTrip(t, JSON, []Entry{{Key: "a/b", Value: []byte(value)}})
		roundTrip(t, YAML, []Entry{{Key: "a/b", Value: []byte(value)}})
	}
}

// Its nodes would take more than 1 GB.
func TestLargeYAMLIsNotBuilt(t *testing.T) {
	_, _, err := Parse(File{Format: YAML, Data: []byte("a: [" + strings.Repeat("1,", 6_000_000) + "1]")})
	if err == nil || !strings.Contains(err.Error(), "bytes of memory") {
		t.Error(err)
	}
}
