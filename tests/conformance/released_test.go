package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestReleasedPackages runs the packages of each release against today's nodes, and checks that today's packages
// have all their public names and arguments.
func TestReleasedPackages(t *testing.T) {
	t.Parallel()
	dir := os.Getenv("KVORUM_TEST_RELEASED_PACKAGES")
	if dir == "" {
		t.Skip("SKIPPED: the released packages are not installed: see tests/conformance/doc.go")
	}
	for _, release := range must.In(t).Get(os.ReadDir(dir)) {
		t.Run(release.Name(), func(t *testing.T) {
			testReleasedPackages(t, must.In(t).Get(filepath.EvalSymlinks(filepath.Join(dir, release.Name()))))
		})
	}
}

func testReleasedPackages(t *testing.T, dir string) {
	// Together, these send every kind of request that the drivers have.
	selected := map[string]scenario{}
	for _, name := range []string{"keys", "errors", "lost reply", "deleted key", "hung node", "revoked rights"} {
		selected[name] = scenarios[name]
	}
	python := pythonLibrary("python", "blocking.py")
	for _, c := range []struct {
		library  library
		variable string
		listAPI  []string
	}{
		{python, "PYTHONPATH=" + filepath.Join(dir, "python", "src"), []string{python.argv[0], "-B", "drivers/names.py"}},
		{typeScriptLibrary(), "KVORUM_TEST_NPM_PROJECT=" + dir, []string{"node", "drivers/names.mjs"}},
	} {
		t.Run(c.library.name, func(t *testing.T) {
			c.library.require(t)
			t.Parallel()
			today, released := publicNames(t, c.listAPI), publicNames(t, c.listAPI, c.variable)
			if len(released) < 200 || !strings.HasPrefix(released[0], dir) || today[0] == released[0] {
				t.Fatalf("these are not the names of the released package: %q", released)
			}
			for _, name := range released[1:] {
				if !slices.Contains(today, name) {
					t.Errorf("no longer true: %s", name)
				}
			}
			c.library.env = []string{c.variable}
			runScenarios(t, c.library, selected, concurrentScenarios)
		})
	}
}

// publicNames returns the path of the package, followed by its API.
func publicNames(t *testing.T, argv []string, env ...string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = slices.Concat(os.Environ(), []string{npmTools()}, env)
	return strings.Split(harness.Output(t, cmd), "\n")
}
