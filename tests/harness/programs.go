package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// NewProcess prepares a process of any program. It is killed when the test ends, and its log is
// printed if the test has failed.
func NewProcess(t testing.TB, name, path string, args ...string) *Process {
	return newProcess(t, name, path, args, t.TempDir())
}

var natsServerBuild sync.Mutex

// NATSServer returns the path of the stock nats-server, in the version of go.mod. It builds the
// program unless KVORUM_TEST_NATS_SERVER names it or Bin has it.
func NATSServer(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("KVORUM_TEST_NATS_SERVER"); path != "" {
		return path
	}
	natsServerBuild.Lock()
	defer natsServerBuild.Unlock()
	path := filepath.Join(bin, "nats-server")
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if os.Getenv("KVORUM_BIN") != "" { // that folder is not the test's
		path = filepath.Join(t.TempDir(), "nats-server")
	}
	if out, err := exec.Command("go", "build", "-o", path, "github.com/nats-io/nats-server/v2").CombinedOutput(); err != nil {
		t.Fatalf("building nats-server: %v\n%s", err, out)
	}
	return path
}
