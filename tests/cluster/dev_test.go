package cluster

import (
	"bufio"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// dev is a kvorum dev that runs until the test ends.
type dev struct {
	t              *testing.T
	dir            string
	cmd            *exec.Cmd
	stdout, stderr *bufio.Scanner
}

func startDev(t *testing.T, nodes, etcdPort string) *dev {
	dir := t.TempDir()
	cmd := exec.Command(filepath.Join(harness.Bin(), "kvorum"), "dev", "--nodes", nodes, "--client-port", "0", "--etcd-port", etcdPort, "--console-port", "0", "--data-dir", dir)
	stdout, err := cmd.StdoutPipe()
	must.OK(t, err)
	stderr, err := cmd.StderrPipe()
	must.OK(t, err)
	must.OK(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	return &dev{t, dir, cmd, bufio.NewScanner(stdout), bufio.NewScanner(stderr)}
}

// expect reads up to a text, and returns the rest of its line.
func (d *dev) expect(lines *bufio.Scanner, want string) string {
	for lines.Scan() {
		if _, rest, ok := strings.Cut(lines.Text(), want); ok {
			return rest
		}
	}
	d.t.Fatalf("kvorum dev ended without %q", want)
	return ""
}

func (d *dev) kill(child string) {
	text := must.ReadFile(d.t, filepath.Join(d.dir, child+".pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	must.OK(d.t, err)
	must.OK(d.t, syscall.Kill(pid, syscall.SIGKILL))
	d.expect(d.stderr, child+" exited")
}

// TestDevStartsTheFanOutAgain: who asks a running kvorum dev for nodes gets a cluster that is
// whole, also if its fan-out had ended.
func TestDevStartsTheFanOutAgain(t *testing.T) {
	t.Parallel()
	d := startDev(t, "1", "0")
	d.expect(d.stdout, "ready")
	d.kill("watch-1")
	if out, err := exec.Command(d.cmd.Path, d.cmd.Args[1:]...).CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "\nready\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestDevSpeaksEtcdAtEveryNode: clients of the nodes go on without the gateway. Those of
// the gateway are not sent to the nodes.
func TestDevSpeaksEtcdAtEveryNode(t *testing.T) {
	t.Parallel()
	gateway := harness.FreePorts(t, 1)[0]
	_, port, _ := strings.Cut(gateway, ":")
	d := startDev(t, "3", port)
	nodes := strings.Split(d.expect(d.stdout, "--endpoints "), ",")
	d.expect(d.stdout, "ready")
	post := func(url, body string) string {
		resp, err := http.Post(url, "application/json", strings.NewReader(body))
		must.OK(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", url, answer, err)
		}
		return string(answer)
	}
	gateway = "http://" + gateway
	if members := post(gateway+"/v3/cluster/member/list", "{}"); strings.Count(members, gateway) != 3 || len(nodes) != 3 {
		t.Errorf("the nodes are at %v, and clients of %s are told %s", nodes, gateway, members)
	}
	post(gateway+"/v3/kv/put", `{"key": "a2V5", "value": "dmFs"}`)
	d.kill("etcd")
	for _, node := range nodes {
		if got := post(node+"/v3/kv/range", `{"key": "a2V5"}`); !strings.Contains(got, "dmFs") {
			t.Errorf("at %s: %s", node, got)
		}
	}
}

// The first node is alone in its --peers, and still admits the others.
func TestDevGrowsFromOneNode(t *testing.T) {
	t.Parallel()
	d := startDev(t, "1", "0")
	d.expect(d.stdout, "ready")
	out := harness.Run(t, "kvorum", slices.Concat(d.cmd.Args[1:], []string{"--nodes", "3"})...)
	if !strings.Contains(out, "node-3") || !strings.HasSuffix(out, "\nready\n") {
		t.Errorf("kvorum dev --nodes 3:\n%s", out)
	}
}
