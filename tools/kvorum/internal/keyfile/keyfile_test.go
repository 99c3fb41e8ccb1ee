package keyfile

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/input/syntax"
	"github.com/kvorum/kvorum/libs/api"
)

func TestParse(t *testing.T) {
	type keys = map[string]string
	for _, c := range []struct {
		format Format
		text   string
		want   keys
	}{
		{JSON, `{"db": {"host": "a\n\ud83d\ude00\\ud800", "v": 1.10, "on": true, "e": ""}, "a/b": 1e3, "none": {}}`,
			keys{"db/host": "a\n😀\\ud800", "db/v": "1.10", "db/on": "true", "db/e": "", "a/b": "1e3"}},
		{JSON, `{"l": [1.0, {"a": null}], "b": {"$base64": "/wA="}}`, keys{"l": `[1.0,{"a":null}]`, "b": "\xff\x00"}},
		{JSON, `[{"key": "app/", "flags": 0, "value": ""}, {"key": "app/a", "flags": 7, "value": "/wA="}, {"key": "e", "flags": 0, "value": ""}]`,
			keys{"app/a": "\xff\x00", "e": ""}},
		{YAML, "---\na: 007\nb: 1.10\nc: no\nd: 2001-01-01\n1: 'null'\nf: |\n  x\n  y\ng: !!binary /wA=\n---\n",
			keys{"a": "007", "b": "1.10", "c": "no", "d": "2001-01-01", "1": "null", "f": "x\ny\n", "g": "\xff\x00"}},
		{YAML, "base: &b {x: 1, y: 2}\r\nprod:\r\n  <<: *b\r\n  y: 3 # comment\r\n", keys{"base/x": "1", "base/y": "2", "prod/x": "1", "prod/y": "3"}},
		{YAML, "l: [007, 1.10, no, true, '1', ~, {a: <b>}]", keys{"l": `["007",1.10,"no",true,"1",null,{"a":"<b>"}]`}},
		{JSON, `[{"Key": "app/", "Flags": 0, "Value": null}, {"Key": "app/e", "Flags": 0, "Value": null}]`, keys{"app/e": ""}},
		{YAML, "# nothing\n", keys{}},
		{Env, "# c\r\n\r\nexport A=007\r\n  B = two words # c\r\nC=a#b$\r\nD=\r\nE= # c\r\nexport=it's", keys{"A": "007", "B": "two words", "C": "a#b$", "D": "", "E": "", "export": "it's"}},
		{Env, "A=\"x\\n\\\"\\$B\\\\d\" #c\nB='a\r\n\\n # b'\\''c'\nC=$'\\xff\\n'\nD=''", keys{"A": "x\n\"$B\\d", "B": "a\n\\n # b'c", "C": "\xff\n", "D": ""}},
	} {
		entries, err := parseText(c.format, c.text)
		got := valuesOf(entries)
		if err != nil || !maps.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v", c.text, got, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	bomb := "a0: &a0 {x: 1}\n"
	for i := range 9 {
		bomb += fmt.Sprintf("a%d: &a%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	for _, c := range []struct {
		format     Format
		text, want string
	}{
		{JSON, " \n", "f:1: the file is empty"},
		{JSON, "{\n\"a\": 1,\n\"a\": {}}", `f:3: "a" is already defined on line 2`},
		{JSON, "{\"a\": {\"b\": 1},\n\"a/b\": 2}", `f:2: "a/b" is already defined on line 1`},
		{JSON, "/* c\n*/ {\"a\": 1,,}", "f:2: invalid JSON"},
		{JSON, `{"a": 1} /* c`, "invalid JSON"},
		{JSON, `{"a": "` + strings.Repeat("x", maxTokenBytes) + `"}`, "bytes in one name or value"},
		{JSON, "{}\n{}", "f:2: invalid JSON"},
		{JSON, `"a"`, "want an object"},
		{JSON, `{"a": "\ud800x"}`, "half of a surrogate pair"},
		{JSON, `{"a": {"$base64": "/w==", "b": 1}}`, "must be alone"},
		{JSON, `{"a": {"$base64": null}}`, "must be alone"},
		{JSON, "[\n1]", "f:2: want an object at the top"},
		{JSON, `[{"key": "a", "value": "true"}]`, "only as the output of consul"},
		{JSON, `[{"key": "a", "flags": 0, "value": "true", "enabled": true}]`, "only as the output of consul"},
		{JSON, `[{"key": "a", "flags": 0, "value": "%"}]`, "not base64"},
		{JSON, `[{"key": "a", "flags": 0, "value": [1]}]`, "not base64"},
		{JSON, `[{"key": "a", "flags": 0}]`, "only as the output of consul"},
		{Env, "A=db\nURL=postgres://${A}/app", "f:2: URL: variables are not expanded"},
		{Env, `A="a $B"`, "f:1: A: variables are not expanded"},
		{Env, "A=$(date)", "f:1: A: variables are not expanded"},
		{Env, "A=abc #123", "f:1: A: # may begin a comment"},
		{Env, `A="C:\temp\new"`, "f:1: A: a backslash of this path begins an escape"},
		{Env, `A="\temp\data"`, "f:1: A: only some of the backslashes"},
		{Env, "A\x00=\x001\x00", "save the file as UTF-8"},
		{Properties, "a=1\n[db]\na=2", "f:2: properties have no sections"},
		{JSON, strings.Repeat(`{"a":`, 33) + "1" + strings.Repeat("}", 33), "more than 32 levels"},
		{YAML, "a: 1\nb: 2\na: {}", `f:3: "a" is already defined on line 1`},
		{YAML, "a: 1\nb: \xff", "f:2: the line is not valid UTF-8"},
		{YAML, "- a", "want a map"},
		{YAML, "a: !secret x", "unsupported tag"},
		{YAML, "a: {{ x }}", "a key must be a scalar"},
		{YAML, "a:\n\tb: 1", "f:2: invalid YAML"},
		{YAML, "a:\n  b: 1\n  c: 2\n d: 3\n", "f:4: invalid YAML"},
		{YAML, "a: &a {b: *a}", "more than 32 levels"},
		{YAML, "a: &a [*a]", "more than 32 levels"},
		{YAML, "a: &a {<<: *a}", "more than 32 levels"},
		{YAML, bomb, "more than 1000000 nodes"},
		{Env, "A='1\n2'\nA=2", `f:3: "A" is already defined on line 1`},
		{Env, "A=1\nB C", "f:2: want NAME=VALUE"},
		{Env, "A=`it's`", "backticks"},
		{Env, `A="""a"""`, "triple quotes"},
		{Env, `A='a\' # b'`, "is a quote for Python"},
		{Env, "A=\"a\\\nb\"", "only a shell continues"},
		{Env, `A=$'\u00e9'`, "unsupported escape"},
		{Env, `A=a\ b`, "a shell reads this value differently"},
		{Env, "A=a \\\nb", "a shell reads this value differently"},
		{Env, "A=a\\\nb", "f:2: only a shell continues"},
		{Env, "A=1; export A", "a shell reads this value differently"},
		{Env, "export A=1 B=2", "a shell reads this value differently"},
		{Env, `export A=a"b c"`, "a shell reads this value differently"},
		{Env, "A='" + strings.Repeat("x", api.MaxRequestBytes+1) + "'", `bytes in the value of "A"`},
		{TOML, "a = 1\na = 2", "invalid TOML"},
		{TOML, "a = 1\nb = ", "f:2: invalid TOML"},
		{TOML, "\"a/b\" = 1\na.b = 2", `f: "a/b" is defined twice`},
		{TOML, "a = " + strings.Repeat("[", 33) + strings.Repeat("]", 33), "more than 32 levels"},
		{TOML, strings.Repeat("a=1\n", syntax.MaxTOMLItems+1), "more than 30000 keys"},
		{Properties, "a=1\nb=C:\\users", "f:2: want NAME=VALUE"},
		{Properties, `a=\ud800`, "half of a surrogate pair"},
		{Properties, strings.Repeat("\n", maxSmallBytes+1), "bytes in a properties file"},
		{INI, "a=1\n[b", "f:2: want [SECTION]"},
		{INI, "server {", "f:1: want [SECTION]"},
		{INI, "= 1", "f:1: want [SECTION]"},
		{INI, strings.Repeat("\n", maxSmallBytes+1), "more than 1048576 bytes"},
		{Env, "A=\"1\nB=2", "f:1: A: the quote is not closed"},
		{Env, "A='1' 2", "text follows"},
	} {
		if _, err := parseText(c.format, c.text); err == nil || !strings.Contains(err.Error(), c.want) || api.KindOf(err) == api.KindInternal {
			t.Errorf("%.60q: got %v, want %s", c.text, err, c.want)
		}
	}
}

func roundTrip(t *testing.T, f Format, entries []Entry) {
	t.Helper()
	for _, typed := range []bool{false, true} {
		text, err := Encode("/", f, entries, Style{Typed: typed})
		if err != nil {
			t.Fatalf("%s: %q: %v", f, entries, err)
		}
		read, err := parseText(f, string(text))
		if err != nil || !utf8.Valid(text) || !slices.EqualFunc(read, entries, sameEntry) {
			t.Fatalf("%s: %q was written as\n%s\nand read as %q, %v", f, entries, text, read, err)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	parts := []string{"a", "b", "/", "/", "/", ".", "!", " ", "\n", "\r", "\t", "'", `"`, `\`, "#", "$", "<<", "null", "007", "1", "[1]", ": ", "$base64", "\x00", "\u2028", "\u0085", "\ufeff", "\ufffd", "é", strings.Repeat("/d", 30), "\xff"}
	random := func(parts []string) (s string) {
		for range r.IntN(5) {
			s += parts[r.IntN(len(parts))]
		}
		return s
	}
	for range 500 {
		values := map[string][]byte{}
		for range r.IntN(12) {
			values[random(parts[:len(parts)-1])] = []byte(random(parts))
		}
		var entries, variables []Entry
		for i, key := range slices.Sorted(maps.Keys(values)) {
			entries = append(entries, Entry{Key: key, Value: values[key]})
			variables = append(variables, Entry{Key: fmt.Sprintf("V%02d", i), Value: values[key]})
		}
		roundTrip(t, JSON, entries)
		roundTrip(t, YAML, entries)
		roundTrip(t, Env, variables)
	}
}

func TestShellReadsEnv(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	for _, value := range []string{"$(echo x) `echo y` 'a' \"b\" \\\n; echo z", "\x1b\r\xff'; echo z; '\\"} {
		text, _ := Encode("/", Env, []Entry{{Key: "DB_HOST", Value: []byte(value)}}, Style{})
		if out, err := exec.Command("bash", "-c", string(text)+`printf %s "$DB_HOST"`).Output(); err != nil || string(out) != value {
			t.Errorf("%s gives %q, %v", text, out, err)
		}
	}
}

// Whatever is accepted can be written and read again.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{`{"a": {"b": [1], "c": {"$base64": "/w=="}}}`, `[{"key": "a", "flags": 0, "value": ""}]`, "a: &a {b: 1}\nc: {<<: *a}", "export A=\"1\\n\" # c\nB=$'\\x00'", "a = 1.0\n[[b]]\nc.d = 2001-01-01", "a\\ b: \\ud83d\\\n \\ude00", "[a]\nb = 'c' ; d\n  e\nf"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, format := range []Format{JSON, YAML, Env, TOML, Properties, INI} {
			if entries, err := parseText(format, text); err == nil {
				roundTrip(t, JSON, entries)
				roundTrip(t, YAML, entries)
			}
		}
	})
}

func TestTypedListKeepsTheReplacementCharacter(t *testing.T) {
	entries := []Entry{{Key: "a", Value: []byte("[\"\ufffd\"]")}}
	for _, format := range []Format{JSON, YAML} {
		text, err := Encode("/", format, entries, Style{Typed: true})
		if err != nil {
			t.Fatal(err)
		}
		if read, err := parseText(format, string(text)); err != nil || len(read) != 1 || !sameEntry(read[0], entries[0]) {
			t.Errorf("%s is read as %q, %v", text, read, err)
		}
	}
}
