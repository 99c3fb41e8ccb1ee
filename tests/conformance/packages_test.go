package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestPythonPackage runs the package's own tests, which include the examples of its README.
func TestPythonPackage(t *testing.T) {
	t.Parallel()
	l := pythonLibrary("python", "")
	l.require(t)
	cmd := exec.CommandContext(t.Context(), l.argv[0], "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--basetemp", t.TempDir())
	cmd.Dir = "../../libs/python"
	cmd.Env = append(os.Environ(), "KVORUM_BIN="+harness.Bin())
	t.Log(harness.Output(t, cmd))
}

// TestTypeScriptPackage does the same in a directory that has only the installed package.
func TestTypeScriptPackage(t *testing.T) {
	t.Parallel()
	typeScriptLibrary().require(t)
	dir := t.TempDir()
	must.OK(t, os.Symlink(filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "node_modules"), filepath.Join(dir, "node_modules")))
	must.OK(t, os.CopyFS(dir, os.DirFS("../../libs/typescript/tests")))
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	for _, file := range []string{"package.test.mjs", "hosts.test.mjs", "pages.test.mjs", "overlap.test.mjs", "hints.test.mjs", "borrowed.test.mjs"} {
		cmd := exec.CommandContext(waittest.Context(t), "node", file)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "KVORUM_BIN="+harness.Bin(), "TEST_URL="+c.URLs[0], "TEST_WEBSOCKET=ws://"+c.Websockets[0], npmTools())
		t.Log(harness.Output(t, cmd))
	}
}

// npmTools returns the variable that names the directory in which install.sh has put tsc and esbuild.
func npmTools() string {
	return "TEST_TOOLS=" + filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "..", "typescript", "node_modules", ".bin")
}
