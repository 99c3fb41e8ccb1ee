package cli_test

import (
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
