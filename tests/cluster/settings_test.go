package cluster

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// Every invalid setting names its line and exits with 2, at the start and with --print-config. A missing
// file may appear later, so a start exits with 1, and systemd tries again.
func TestInvalidSettings(t *testing.T) {
	t.Parallel()
	for program, lines := range map[string][]string{
		"kvorum-node": {
			"listen = 4222", "route-listen =", "etcd-listen = http://127.0.0.1:2379", "metrics-listen = 9100", "audit-log = missing/audit", "audit-log = .",
			"peers = a=127.0.0.1:1,b=127.0.0.1:2", "quota-bytes = 1,5GB", "scrub-interval = 1ms", "auto-compaction-retention = soon", "name = a b",
			"secret-file = missing", "jwt-key-file = missing", "cert-file = missing", "websocket-origins = example.com", "cluster-token = a b",
			"data-dir = conf",
		},
		"kvorum-watch": {"routes = nats://127.0.0.1:6222", "window-bytes = 1KiB", "secret-file = missing", "ca-file = missing"},
		"kvorum-etcd":  {"listen = 2379", "nats = nats://127.0.0.1:x", "watch-progress-notify-interval = 1ms", "nats-ca-file = missing"},
	} {
		for _, line := range lines {
			for _, mode := range []string{"--print-config", "--print-config=false"} {
				cmd := harness.Command(t, program, "--config", "conf", mode)
				cmd.Dir = t.TempDir()
				must.WriteFile(t, filepath.Join(cmd.Dir, "conf"), line)
				want := 2
				if strings.Contains(line, "= missing") && mode == "--print-config=false" {
					want = 1
				}
				if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != want || !strings.Contains(string(out), "conf:1") {
					t.Errorf("%s %s with %q: exit code %d: %s", program, mode, line, cmd.ProcessState.ExitCode(), out[max(0, len(out)-300):])
				}
			}
		}
	}
}

// --print-config needs no required setting, creates nothing, and shows what units stand for.
func TestPrintConfigWithUnits(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	conf := must.TempFile(t, "file", "quota-bytes = 8GiB\nauto-compaction-retention = 30d\ndata-dir = ~/data\naudit-log = ~/data/audit\n")
	cmd := harness.Command(t, "kvorum-node", "--config", conf, "--print-config")
	cmd.Env = []string{"HOME=" + home, "KVORUM_NODE_AUTH_TOKEN_TTL=7d"}
	out, err := cmd.CombinedOutput()
	for _, want := range []string{"quota-bytes = 8589934592", "retention = 720h", "data-dir = " + home + "/data", "auth-token-ttl = 168h"} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v: want %q in\n%s", err, want, out)
		}
	}
	if made, _ := os.ReadDir(home); len(made) > 0 {
		t.Errorf("it created %v", made)
	}
}

func TestCheckIgnoresProxy(t *testing.T) {
	t.Parallel()
	gateway := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer gateway.Close()
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	listen := strings.Replace(gateway.Listener.Addr().String(), "127.0.0.1", "0.0.0.0", 1) // Go exempts only loopback addresses
	cmd := harness.Command(t, "kvorum-etcd", "--check", "--listen", listen)
	cmd.Env = []string{"HTTP_PROXY=" + proxy.URL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// A data directory may be the root of a new volume: for a start, a rebuild and a restore.
func TestDataDirWithLostAndFound(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	backup := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", backup, "--server", c.URLs[0])
	lostAndFound := func(p *harness.Process) string { return filepath.Join(p.Flag("--data-dir"), "lost+found") }
	for _, p := range c.Nodes {
		harness.Wipe(p)
		must.OK(t, os.MkdirAll(lostAndFound(p), 0o700))
	}
	first := c.Nodes[0]
	harness.Run(t, "kvorum-node", "restore", "--name", first.Name, "--data-dir", first.Flag("--data-dir"), "--peers", first.Flag("--peers"), backup)
	harness.StartAll(c.Nodes)
	awaitVoters(t, c, c.Client(), 3)
	c.Nodes[1].Terminate()
	note(t, c.Nodes[1])
	c.Nodes[1].Start()
	awaitRebuilt(t, c, 1, 0)
	for _, p := range c.Nodes {
		if missing(lostAndFound(p)) {
			t.Errorf("%s removed lost+found", p.Name)
		}
	}
}
