package cli_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestWritesPrintValuesOnlyToATerminalOrOnRequest(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	file := must.TempFile(t, "a.json", `{"password": "s3cret"}`)
	for _, line := range []string{"apply " + file + " /a/", "cp /a/ /b/", "mv /b/ /c/", "undo 4", "revert --to 1 /b/"} {
		must.Equal(t, strings.Contains(e.expect(line+" --dry-run", 0), "/password s3cret\n"), true)
		written := e.expect(line, 0)
		must.Equal(t, strings.Contains(written, "/password\n"), true)
		must.Equal(t, strings.Contains(written, "s3cret"), false)
	}
	must.Equal(t, strings.Contains(e.expect("cp /a/ /json/ -o json", 0), "s3cret"), true)
	_, lines := shown(t, 80, "", e.cluster.URL(), "cp", "/a/", "/terminal/")
	must.Equal(t, slices.Contains(lines, "+ /terminal/password s3cret"), true)
}

func TestEveryPreviewShowsTheChangedLine(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	padding := strings.Repeat("setting = on\n", 30)
	for _, put := range [][2]string{{"/b/conf", "off"}, {"/a/conf", "off"}, {"/a/conf", "on"}} {
		must.In(t).Get(e.cluster.Client().Put(t.Context(), put[0], []byte(padding+"debug = "+put[1]+"\n"+padding)))
	}
	source := filepath.Dir(must.TempFile(t, "conf", padding+"debug = off\n"+padding))
	for _, line := range []string{
		"apply --diff " + source + " /a/", "diff 4 3", "undo 4 --dry-run", "revert --to 3 /a/ --dry-run", "cp --force --dry-run /b/ /a/", "mv --force --dry-run /b/ /a/",
	} {
		_, terminal := shown(t, 80, "", e.cluster.URL(), strings.Fields(line)...)
		for _, output := range []string{e.expect(line, 0), strings.Join(terminal, "\n")} {
			if !strings.Contains(output, "\n setting = on\n-debug = on\n+debug = off\n setting = on\n") {
				t.Errorf("%s:\n%s", line, output)
			}
		}
	}
}
