package cclient

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

const want = `put and get
typed errors
transaction
delete
event put hello
event put moved
event delete 
`

func TestMain(m *testing.M) { harness.Main(m) }

func TestClientInC(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	dir := t.TempDir()
	client := harness.CompileC(t, filepath.Join("testdata", "client.c"))
	got := harness.Output(t, exec.Command(client, startCluster(t, dir)))
	if got != want {
		t.Errorf("the client prints\n%s\nwant\n%s", got, want)
	}
}

var nodeURL = regexp.MustCompile(`(?m)^node-1\s+(nats://\S+)`)

// startCluster runs "kvorum dev" until the test ends and returns the URL of its
// first node once it is ready.
func startCluster(t *testing.T, dir string) (url string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(harness.Bin(), "kvorum"), "dev", "--nodes", "3", "--client-port", "0", "--etcd-port", "0", "--data-dir", filepath.Join(dir, "data"))
	dev := harness.Background(t, cmd)
	t.Cleanup(func() {
		if code := dev.Stop(syscall.SIGTERM); code != 0 {
			t.Errorf("kvorum dev: exit code %d", code)
		}
	})
	dev.AwaitLog("\nready\n")
	return nodeURL.FindStringSubmatch(dev.Log())[1]
}
