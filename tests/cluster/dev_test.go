package cluster

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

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
	if err != nil {
		t.Fatal(err)
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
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
	text, err := os.ReadFile(filepath.Join(d.dir, child+".pid"))
	if err != nil {
		d.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		d.t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		d.t.Fatal(err)
	}
	d.expect(d.stderr, child+" ended")
}

// TestDevStartsTheFanOutAgain: who asks a running kvorum dev for nodes gets a cluster that is
// whole, also if its fan-out had ended.
func TestDevStartsTheFanOutAgain(t *testing.T) {
	d := startDev(t, "1", "0")
	d.expect(d.stdout, "ready")
	d.kill("watch-1")
	if out, err := exec.Command(d.cmd.Path, d.cmd.Args[1:]...).CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "\nready\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestDevSpeaksEtcdAtEveryNode: clients of the nodes go on without the gateway and a node. Those of
// the gateway are not sent to the nodes.
func TestDevSpeaksEtcdAtEveryNode(t *testing.T) {
	gateway := harness.FreePorts(t, 1)[0]
	_, port, _ := strings.Cut(gateway, ":")
	d := startDev(t, "3", port)
	nodes := strings.Split(d.expect(d.stdout, "--endpoints "), ",")
	d.expect(d.stdout, "ready")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	connect := func(endpoints ...string) *clientv3.Client {
		c, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	c := connect(gateway)
	if _, err := c.Status(ctx, gateway); err != nil { // from which it learns of the nodes' ports
		t.Fatal(err)
	}
	if err := c.Sync(ctx); err != nil || !slices.Equal(slices.Compact(c.Endpoints()), []string{"http://" + gateway}) {
		t.Errorf("the gateway's clients are sent to %v, %v", c.Endpoints(), err)
	}
	if _, err := c.Put(ctx, "k", "v"); err != nil {
		t.Fatal(err)
	}
	d.kill("etcd")
	d.kill("node-1")
	if got, err := connect(nodes...).Get(ctx, "k"); err != nil || got.Count != 1 {
		t.Errorf("at %v: %v, %v", nodes, got, err)
	}
}
