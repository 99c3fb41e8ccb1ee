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

func readINI(t *testing.T, text string) (values map[string]string, notices []string) {
	t.Helper()
	entries, notices, err := parse(File{Name: "f", Format: INI, Data: []byte(text)})
	must.OK(t, err)
	return valuesOf(entries), notices
}

func TestINI(t *testing.T) {
	type table = map[string]string
	const a1 = `"a" on line 1`
	for _, c := range []struct {
		text    string
		want    table
		notices table // the lines that each notice names
	}{
		{"; c\r\ntop=1\r\n[DEFAULT]\r\ntop = a#b;c\r\n[a.b] ; see [c]\r\n\tvalid users = x\r\n\t\tidmap * : backend = tdb\r\nurl: http://a?b=c\r\n[DEFAULT]\r\ne =\r\n- = 1",
			table{"top": "1", "DEFAULT/top": "a#b;c", "a.b/valid users": "x", "a.b/idmap * : backend": "tdb", "a.b/url": "http://a?b=c", "DEFAULT/e": "", "DEFAULT/-": "1"},
			table{iniPythonNotice: `"valid users" on line 6, "idmap * : backend" on line 7`, iniSectionNotice: `"DEFAULT" on line 9`}},
		{"opts:-Dx=y", table{"opts:-Dx": "y"}, table{iniPythonNotice: `"opts:-Dx" on line 1`}},
		{" a = 1\n\n  b = 2", table{"a": "1", "b": "2"}, table{iniPythonNotice: a1}},
		{"a = 1 ; c", table{"a": "1"}, table{iniCommentNotice: a1}},
		{"a = ; c", table{"a": ""}, table{iniCommentNotice: a1}},
		{"a:\t#\tc", table{"a": ""}, table{iniCommentNotice: a1}},
		{"a = it's ; don't", table{"a": "it's"}, table{iniCommentNotice: a1}},
		{"a = #fff", table{"a": "#fff"}, table{iniKeptNotice: a1}},
		{"a = ;", table{"a": ";"}, table{iniKeptNotice: a1}},
		{"a=; c", table{"a": "; c"}, table{iniKeptNotice: a1}},
		{"a = #fff ; c", table{"a": "#fff"}, table{iniKeptNotice: a1, iniCommentNotice: a1}},
		{`a = sh -c "x \" ; y"`, table{"a": `sh -c "x \" ; y"`}, table{iniKeptNotice: a1}},
		{"a = sh -c 'x # y' ; c", table{"a": "sh -c 'x # y'"}, table{iniKeptNotice: a1, iniCommentNotice: a1}},
		{"a = \"x ; y\"\t# don't", table{"a": "x ; y"}, table{iniKeptNotice: a1, iniCommentNotice: a1, iniQuotesNotice: a1}},
		{"a = `x ; y`", table{"a": "x ; y"}, table{iniKeptNotice: a1, iniQuotesNotice: a1}},
		{`a = """x " ; y"""`, table{"a": `x " ; y`}, table{iniKeptNotice: a1, iniQuotesNotice: a1}},
		{"a = `date` +1", table{"a": "date"}, table{iniQuotesNotice: a1, iniTailNotice: a1}},
		{`a = """x""" y`, table{"a": "x"}, table{iniQuotesNotice: a1, iniTailNotice: a1}},
		{"a = 1; c", table{"a": "1; c"}, table{iniKeptNotice: a1}},
		{`a = "x";c`, table{"a": `"x";c`}, table{iniKeptNotice: a1}},
		{`"a" = 1`, table{"a": "1"}, table{iniQuotesNotice: a1}},
		{`a = 5" ; c`, table{"a": `5"`}, table{iniCommentNotice: a1, iniUnclosedNotice: a1}},
		{"a = \"x\nb = 1\"", table{"a": `"x`, "b": `1"`}, table{iniUnclosedNotice: a1 + `, "b" on line 2`}},
		{"a = C:\\tmp\\\nb = x \\\ny", table{"a": `C:\tmp\`, "b": "x y"}, table{iniBackslashNotice: a1 + `, "b" on line 2`}},
		{"a = x \\\ny ; c \\\nz", table{"a": "x y"}, table{iniBackslashNotice: a1, iniCommentNotice: a1, iniInsideNotice: `"a" on line 2`}},
		{"a =\n  x>=1\n# c\n\n  y ; c\n\n; d\nc = 1", table{"a": "\nx>=1\n\ny ; c", "c": "1"}, table{iniIndentNotice: a1, iniInsideNotice: `"a" on line 3, "a" on line 5`}},
		{"[s]\na=1\na=\na=2", table{"s/a": `["1","","2"]`}, table{iniRepeatedNotice: `"a" on line 3, "a" on line 4`}},
		{"[mysqld]\nskip-networking # default=off", table{"mysqld/skip-networking": "true"}, table{iniBareNotice: `"skip-networking" on line 2`}},
		{"[a]\n[b]\nc=1", table{"b/c": "1"}, table{absentNotice: a1}},
		{"!includedir /etc/a", table{}, table{iniIncludeNotice: `"!includedir /etc/a" on line 1`}},
		{"a=1 ;\nb=2 ;\nc=3 ;\nd=4 ;", table{"a": "1", "b": "2", "c": "3", "d": "4"}, table{iniCommentNotice: a1 + `, "b" on line 2, "c" on line 3, "d" on line 4`}},
	} {
		t.Run(c.text, func(t *testing.T) {
			values, lines := readINI(t, c.text)
			must.DeepEqual(t, values, c.want)
			notices := table{}
			for _, line := range lines {
				notice, named, _ := strings.Cut(strings.TrimPrefix(line, "f: "), ": ")
				notices[notice] = named
			}
			must.DeepEqual(t, notices, c.notices)
		})
	}
}

func TestINIErrorNamesAnUnclosedQuote(t *testing.T) {
	_, err := parseText(INI, "query = \"SELECT id\nFROM orders\"")
	must.Equal(t, fmt.Sprint(err), "bad_request: f:2: want [SECTION] or NAME = VALUE; the quote on line 1 is not closed, and quotes cannot span lines")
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
	for entry := range strings.SplitSeq(strings.TrimSuffix(string(must.Get(git.Output())), "\x00"), "\x00") {
		name, value, _ := strings.Cut(entry, "\n")
		want[strings.Replace(name, ".", "/", 1)] = value
	}
	got, _ := readINI(t, text)
	must.DeepEqual(t, got, want)
}

// readWithPython prints the keys of each file, as configparser reads them with and without inline comments.
// It prints nothing for a file that it refuses.
const readWithPython = `import configparser, json, sys
def read(text, prefixes):
    p = configparser.ConfigParser(interpolation=None, inline_comment_prefixes=prefixes)
    p.optionxform = str
    try:
        p.read_string(text)
    except configparser.Error:
        return {}
    return {s + "/" + name: value for s in p.sections() for name, value in p[s].items()}
json.dump([[read(text, None), read(text, (";", "#"))] for text in json.load(sys.stdin)], sys.stdout)`

func TestINIWithoutANoticeAgreesWithPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	r := testseed.New(t)
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	word := func() string {
		return pick("", "x", "x", " y", " y", ";", " ; c", "#", " #c", `"`, `"q"`, "'", "=", ":", `\`, "\t", "`")
	}
	var silent []string
	var read []map[string]string
	for len(silent) < 200 {
		text := "[s]\n" + pick("", " ") + "a = " + word() + word() + "\n"
		for range r.IntN(4) {
			text += pick("", "", "", " ", "  ") + pick("", "; c", "[s]", "[t]", "x", pick("a", "b", "c d")+pick("=", " = ", ":", ": ")+word()+word()) + "\n"
		}
		if entries, notices, err := parse(File{Format: INI, Data: []byte(text)}); err == nil && len(notices) == 0 {
			silent, read = append(silent, text), append(read, valuesOf(entries))
		}
	}
	python := exec.Command("python3", "-c", readWithPython)
	python.Stdin = strings.NewReader(marshalJSON(silent))
	var fromPython [][2]map[string]string
	must.OK(t, json.Unmarshal(must.Get(python.Output()), &fromPython))
	for i, text := range silent {
		t.Run(text, func(t *testing.T) { must.DeepEqual(t, [2]map[string]string{read[i], read[i]}, fromPython[i]) })
	}
}
