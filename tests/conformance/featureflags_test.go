package conformance

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestFeatureFlagsGuide runs the program and the commands of the guide as printed, apart from the port.
func TestFeatureFlagsGuide(t *testing.T) {
	t.Parallel()
	python := pythonLibrary("python", "")
	python.require(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("SKIPPED: curl is not installed")
	}
	_, port, err := net.SplitHostPort(harness.FreePorts(t, 1)[0])
	must.OK(t, err)
	guide := strings.ReplaceAll(string(must.ReadFile(t, "../../docs/use/feature-flags.md")), "8080", port)
	blocks := regexp.MustCompile("(?s)```(?:python|console)\n(.*?)```").FindAllStringSubmatch(guide, -1)
	must.Equal(t, len(blocks), 3)
	program, change, duringOutage := blocks[0][1], blocks[1][1], blocks[2][1]

	cluster := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, OwnUsers: true})
	dir := t.TempDir()
	must.WriteFile(t, filepath.Join(dir, "service.py"), program)
	shell := func(line string) *exec.Cmd {
		cmd := exec.Command("sh", "-c", "exec "+line)
		cmd.Dir = dir
		path := strings.Join([]string{harness.Bin(), filepath.Dir(python.argv[0]), os.Getenv("PATH")}, ":")
		cmd.Env = append(os.Environ(), "PATH="+path, "KVORUM_SERVER="+cluster.URLs[0], "no_proxy=*")
		return cmd
	}
	start := func() *harness.Process {
		service := harness.Background(t, shell(regexp.MustCompile(`python3 service\.py.*`).FindString(guide)))
		waittest.Until(t, "the service to listen", func() bool { return shell("curl -s 127.0.0.1:"+port).Run() == nil })
		return service
	}
	follow := func(block string) {
		t.Helper()
		for _, step := range strings.Split(block, "$ ")[1:] {
			line, want, _ := strings.Cut(step, "\n")
			pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, ".*") + "$")
			if got := harness.Output(t, shell(line+" 2>&1")); !pattern.MatchString(got) {
				t.Fatalf("%s prints %q, want %q", line, got, want)
			}
		}
	}

	service := start()
	follow(change)
	waittest.Until(t, "the flag in the cache file", func() bool {
		return strings.Contains(string(must.ReadFile(t, filepath.Join(dir, "web-1-flags.json"))), "/flags/dark")
	})
	harness.KillAll(cluster.Nodes)
	service.Kill()
	start()
	follow(duringOutage)

	// The restarted service reports again, also a delete.
	harness.StartAll(cluster.Nodes)
	cluster.AwaitPut("the restart", cluster.Client(), "/ready", nil)
	follow(strings.NewReplacer("put /flags/dark on", "del /flags/dark", `"dark": true`, `"dark": false`).Replace(change))
}
