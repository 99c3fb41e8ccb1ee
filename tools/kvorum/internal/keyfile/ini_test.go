package keyfile

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/testseed"
)

func readINI(t *testing.T, text string) map[string]string {
	t.Helper()
	entries, notices, err := parse(File{Name: "f", Format: INI, Data: []byte(text)})
	must.OK(t, err)
	must.Equal(t, strings.Join(notices, "\n"), "")
	return valuesOf(entries)
}

func TestINI(t *testing.T) {
	type table = map[string]string
	for text, want := range map[string]table{
		"; c\r\ntop=1\r\n[DEFAULT]\r\ntop = a#b;c\r\ne =\r\n- = 1\r\n[a.b] ; see [c]\r\n\tvalid users = x\r\n\t\tidmap * : backend = tdb\r\nurl: http://a?b=c": {
			"top": "1", "DEFAULT/top": "a#b;c", "a.b/valid users": "x", "a.b/idmap * : backend": "tdb", "a.b/url": "http://a?b=c", "DEFAULT/e": "", "DEFAULT/-": "1",
		},
		"fruit:model = x":                          {"fruit:model": "x"},
		`"a b: c" = 1`:                             {"a b: c": "1"},
		" a = 1\n\n  b = 2":                        {"a": "1", "b": "2"},
		"a =\n B = 1\nc = D=1\n E=2":               {"a": "\nB = 1", "c": "D=1\nE=2"},
		"a = x\n y==1\nb = x\n --y=1":              {"a": "x\ny==1", "b": "x\n--y=1"},
		" a = x=1,\\\n y=2\n b = \"C:\\\"\n c = 1": {"a": "x=1,y=2", "b": `C:\`, "c": "1"},
		"a = 1 ; c":                                {"a": "1"},
		"a = 1 ## c":                               {"a": "1"},
		"a = 1 ;":                                  {"a": "1"},
		"a = ; c":                                  {"a": ""},
		"a:\t#\tc":                                 {"a": ""},
		"a = it's ; don't":                         {"a": "it's"},
		"a = #fff":                                 {"a": "#fff"},
		"a = ;":                                    {"a": ";"},
		"a=; c":                                    {"a": "; c"},
		"a = #fff ; c":                             {"a": "#fff"},
		`a = "abc #123" #c`:                        {"a": "abc #123"},
		`a = sh -c "x \" ; y"`:                     {"a": `sh -c "x \" ; y"`},
		"a = sh -c 'x # y' ; c":                    {"a": "sh -c 'x # y'"},
		"a = \"x ; y\"\t# don't":                   {"a": "x ; y"},
		"a = `x ; y`":                              {"a": "x ; y"},
		`a = """x " ; y"""`:                        {"a": `x " ; y`},
		`a = """'tis"""`:                           {"a": "'tis"},
		`a = "C:\a b\"`:                            {"a": `C:\a b\`},
		`a = "C:\a b.exe" -x`:                      {"a": `"C:\a b.exe" -x`},
		`a = 5" disk`:                              {"a": `5" disk`},
		"a = 1; c":                                 {"a": "1; c"},
		`"a" = 1`:                                  {"a": "1"},
		"a = C:\\tmp\\\nb = x \\\ny ; c":           {"a": `C:\tmp\`, "b": "x y"},
		"a =\n  x>=1\n# c\n\n  y ; c\n\n; d\nc = 1": {"a": "\nx>=1\n\ny ; c", "c": "1"},
		"[s]\na=1\na=\na=2":                         {"s/a": `["1","","2"]`},
		"[mysqld]\nskip-networking # default=off":   {"mysqld/skip-networking": "true"},
		"include = /etc/a":                          {"include": "/etc/a"},
	} {
		t.Run(text, func(t *testing.T) { must.DeepEqual(t, readINI(t, text), want) })
	}
}

func TestAmbiguousINIIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"[Route]\nGateway=a\n[ Route ]\nType=b":    "f:3: the section [Route] repeats that of line 1",
		"[s]\n  hosts = a\n    b":                  "f:2: hosts: the line below may continue the value",
		"[db]\npassword = abc #123":                "f:2: password: # may begin a comment or belong to the value",
		"opts:-Dx=y":                               "f:1: the name may end at the colon",
		"base url: http://a?b=c":                   "f:1: the name may end at the colon",
		"host = db\n port = 5":                     "f:1: host: the indented line below may be an entry",
		"[s]\n\tdir = C:\\tmp\\\n\tread only = no": "f:2: dir: the final backslash may end a path",
		"\tdir = C:\\\n\tb = 1":                    "f:1: dir: the final backslash may end a path",
		"a = x ;c":                                 "f:1: a: ; may begin",
		"a = ;c":                                   "f:1: a: ; may begin",
		"a = `date` +1":                            "f:1: a: text follows the closing quote",
		`a = """x""" y`:                            "f:1: a: text follows the closing quote",
		`a = "x";c`:                                "f:1: a: text follows the closing quote",
		`a = 5" ; c`:                               "f:1: a: a quote is not closed",
		"a = \"SELECT id\nFROM orders\"":           "f:1: a: a quote is not closed",
		"a = \"\"\"x\ny\"\"\"":                     "f:1: a quote is not closed",
		"a = x \\\ny ; c \\\nz":                    "f:1: a: a comment would end the continued value",
		"a = x ; c \\\nb = 1":                      "f:1: a: a comment would end the continued value",
		"a = x,\\\ny":                              "f:1: a: the final backslash may continue",
		"a = 1\n!includedir /etc/a":                "f:2: other files are not included",
		".include = /etc/a":                        "f:1: other files are not included",
	} {
		if _, err := parseText(INI, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestINICommentsAgreeWithGit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	text := "[s]\n"
	for i, value := range []string{"", "x", "x y", "; c", "# c", "x ; c", "x\t# c", `"x"`, `""`, `"x ; y"`, `"x # y" ; "c"`, "it's ; don't", "x \\\ny"} {
		text += fmt.Sprintf("k%d = %s\n", i, value)
	}
	git := exec.Command("git", "config", "--null", "--list", "--file", must.TempFile(t, "config", text))
	want := map[string]string{}
	for entry := range strings.SplitSeq(strings.TrimSuffix(string(must.In(t).Get(git.Output())), "\x00"), "\x00") {
		name, value, _ := strings.Cut(entry, "\n")
		want[strings.Replace(name, ".", "/", 1)] = value
	}
	must.DeepEqual(t, readINI(t, text), want)
}

// readWithPython prints the keys of each file, as configparser reads them with inline comments.
const readWithPython = `import configparser, json, sys
def read(text):
    p = configparser.ConfigParser(interpolation=None, inline_comment_prefixes=(";", "#"))
    p.optionxform = str
    p.read_string(text)
    return {s + "/" + name: value for s in p.sections() for name, value in p[s].items()}
json.dump([read(text) for text in json.load(sys.stdin)], sys.stdout)`

// The files use only the syntax that Python has too: no quotes, backslashes or repeated names.
func TestAcceptedINIAgreesWithPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	r := testseed.New(t)
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	word := func() string { return pick("", "x", "x", " y", " y", ";", " ; c", "#", " #c", "=", ":", "\t") }
	var accepted []string
	var read []map[string]string
	for len(accepted) < 200 {
		text := "[s]\n"
		for _, name := range []string{"a", "b", "c d"} {
			text += name + pick("=", " = ", ": ") + "v" + word() + word() + "\n" + pick("", "", "\n", "; c\n", "  x\n", "["+name+"]\n")
		}
		if entries, err := parseText(INI, text); err == nil {
			accepted, read = append(accepted, text), append(read, valuesOf(entries))
		}
	}
	python := exec.Command("python3", "-c", readWithPython)
	python.Stdin = strings.NewReader(marshalJSON(accepted))
	var fromPython []map[string]string
	must.OK(t, json.Unmarshal(must.In(t).Get(python.Output()), &fromPython))
	for i, text := range accepted {
		t.Run(text, func(t *testing.T) { must.DeepEqual(t, read[i], fromPython[i]) })
	}
}

func TestEmptyINISectionIsNamed(t *testing.T) {
	_, notices, err := parse(File{Name: "f", Format: INI, Data: []byte("[a]\n[b]\nc=1")})
	must.OK(t, err)
	must.DeepEqual(t, notices, []string{`f: no value, so no key: "a"`})
}
