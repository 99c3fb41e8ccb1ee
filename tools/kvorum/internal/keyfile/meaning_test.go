package keyfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/testseed"
)

var (
	oddNames = []string{"a", "b", "a.b", "kubernetes.io/os", "/api", "a/", "%2F", "%252F", "%/", "100%", "no", "On", "y", "null", "007", "0_", "1e3",
		"2001-13-45", "0xFFFFFFFFFFFFFFFFFF", "~", "é", "a b", "$base64x", "DEFAULT", "-"}
	oddValues = []string{"", "x", "no", "007", "1.10", "null", "a b", " a", "a ; b", "a#b", `C:\dir`, `"q"`, "a\nb\n", "\ta\nb", "a\u0085b\n", "a\u2028b\n", "é😀", "22:22"}
)

type document = map[string]any

func randomDocument(r *rand.Rand, depth int) document {
	doc := document{}
	for range 1 + r.IntN(3) {
		name := oddNames[r.IntN(len(oddNames))]
		doc[name] = oddValues[r.IntN(len(oddValues))]
		if depth > 1 && r.IntN(2) == 0 {
			doc[name] = randomDocument(r, depth-1)
		}
	}
	return doc
}

func javaEscaped(text string) (out string) {
	for _, unit := range utf16.Encode([]rune(text)) {
		out += fmt.Sprintf(`\u%04x`, unit)
	}
	return out
}

// iniText writes entries before sections. Values are literal, and further lines are indented.
func iniText(doc document) string {
	var entries, sections string
	for _, name := range slices.Sorted(maps.Keys(doc)) {
		if section, ok := doc[name].(document); ok {
			sections += "[" + name + "]\n" + iniText(section)
		} else {
			entries += name + " = " + strings.ReplaceAll(doc[name].(string), "\n", "\n  ") + "\n"
		}
	}
	return entries + sections
}

// sourceOf returns a random document, and its text in a format.
func sourceOf(r *rand.Rand, format Format) (doc document, text []byte) {
	switch format {
	case Properties:
		doc = randomDocument(r, 1)
		for name, value := range doc {
			text = fmt.Appendf(text, "%s=%s\n", javaEscaped(name), javaEscaped(value.(string)))
		}
	case INI:
		doc = randomDocument(r, 2)
		trimValues(doc)
		text = []byte(iniText(doc))
	case TOML:
		doc = randomDocument(r, 3)
		text = must.OrPanic(toml.Marshal(doc))
	default: // JSON is YAML too, apart from this character
		doc = randomDocument(r, 3)
		text = []byte(strings.ReplaceAll(string(must.OrPanic(json.Marshal(doc))), "\u0085", `\u0085`))
	}
	return doc, text
}

// trimValues removes what is syntax in INI: the white space around values, comments and quotes.
func trimValues(doc document) {
	for name, value := range doc {
		if section, ok := value.(document); ok {
			trimValues(section)
		} else {
			doc[name] = strings.NewReplacer(" ; ", ";", `"`, "").Replace(strings.TrimSpace(value.(string)))
		}
	}
}

// dumped is the output for a document that was applied without a notice.
type dumped struct {
	Want       document
	JSON, YAML string
}

func applyAndDump(t *testing.T) (all []dumped) {
	t.Helper()
	r := testseed.New(t)
	for _, format := range []Format{JSON, YAML, TOML, Properties, INI} {
		silent := 0
		for i := range 200 {
			doc, text := sourceOf(r, format)
			style := Style{EscapeSlashes: i%2 == 0}
			entries, notices, err := parse(File{Format: format, Data: text, EscapeSlashes: style.EscapeSlashes})
			if err != nil && style.EscapeSlashes {
				t.Fatalf("%s\n%v", text, err)
			}
			if err == nil && len(notices) == 0 {
				silent++
				all = append(all, dumped{doc, string(must.In(t).Get(Encode("/", JSON, entries, style))), string(must.In(t).Get(Encode("/", YAML, entries, style)))})
			}
		}
		if silent < 20 {
			t.Fatalf("only %d documents in %s have no notice", silent, format)
		}
	}
	return all
}

func TestDocumentSurvivesOrHasANotice(t *testing.T) {
	for _, d := range applyAndDump(t) {
		var fromJSON, fromYAML document
		must.OK(t, json.Unmarshal([]byte(d.JSON), &fromJSON))
		must.OK(t, yaml.Unmarshal([]byte(d.YAML), &fromYAML))
		if !reflect.DeepEqual(fromJSON, d.Want) || !reflect.DeepEqual(fromYAML, d.Want) {
			t.Fatalf("%q came back as\n%s\n%s", d.Want, d.JSON, d.YAML)
		}
	}
}

// PyYAML implements YAML 1.1, which has more booleans and numbers than 1.2.
func TestPythonReadsDumps(t *testing.T) {
	if exec.Command("python3", "-c", "import yaml").Run() != nil {
		t.Skip("needs python3 with PyYAML")
	}
	const list = `[1e3,1.5E+3,{"no":true,"0_":"off"}]`
	entries := []Entry{{Key: "l", Value: []byte(list)}, {Key: "n", Value: []byte("2e-3")}}
	typed := dumped{document{"l": json.RawMessage(list), "n": 0.002},
		string(must.In(t).Get(Encode("/", JSON, entries, Style{Typed: true}))), string(must.In(t).Get(Encode("/", YAML, entries, Style{Typed: true})))}
	python := exec.Command("python3", "-c", `import json, sys, yaml
for d in json.load(sys.stdin.buffer):
    assert json.loads(d["JSON"]) == d["Want"] == yaml.safe_load(d["YAML"]), ascii(d)`)
	python.Stdin = strings.NewReader(marshalJSON(append(applyAndDump(t), typed)))
	if out, err := python.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestEscapedSlashes(t *testing.T) {
	entries, notices, err := parse(File{Format: YAML, Data: []byte("a/b: {/c: 1, '%2F': 2, 5%: 3}"), EscapeSlashes: true})
	want := map[string]string{"a%2Fb/%2Fc": "1", "a%2Fb/%252F": "2", "a%2Fb/5%": "3"}
	if got := valuesOf(entries); err != nil || len(notices) > 0 || !maps.Equal(got, want) {
		t.Errorf("got %q, notices %q, %v", got, notices, err)
	}
	if text, err := Encode("/", JSON, []Entry{{Key: "a"}, {Key: "a%2Fb"}, {Key: "a/b"}}, Style{EscapeSlashes: true}); err == nil {
		t.Errorf("two keys have one name: %s", text)
	}
}

func TestProfiles(t *testing.T) {
	for number, want := range []string{"f:9: the file has 2 documents", "map[a:1 b:#---] []", "map[a:3] []", "no document 3"} {
		entries, notices, err := parse(File{Name: "f", Format: Properties, Data: []byte("#---\na=1\n#----\nb=\\\n#---\n!--- \r\n# c\n#---\na=3"), Document: number})
		if got := fmt.Sprint(valuesOf(entries), notices, err); !strings.Contains(got, want) {
			t.Errorf("document %d: %s", number, got)
		}
	}
}
