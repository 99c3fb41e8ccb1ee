package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// This is what happens in a container that mounts a new directory of the host.
func TestDataDirectoryOfAnotherUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, to run the programs as another user")
	}
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	dir := t.TempDir()
	harness.Output(t, exec.Command("sh", "-ec", `cd "$1"; cp "$2/kvorum" "$2/kvorum-node" "$2/kvorum-watch" .; mkdir data
		./kvorum --server "$3" snapshot save backup; echo 0123456789abcdef0123456789abcdef >secret; chmod -R a=rX,u+w ..`,
		"sh", dir, must.In(t).Get(filepath.Abs(harness.Bin())), c.URLs[0]))
	ports := harness.FreePorts(t, 3)
	node := " --data-dir data --name a --peers a=" + ports[0]
	for _, line := range []string{
		"kvorum dev --data-dir data --client-port 0 --etcd-port 0 --console-port 0",
		"kvorum snapshot save --follow data --server " + c.URLs[0],
		"kvorum-node --secret-file secret --listen " + ports[1] + " --route-listen " + ports[2] + node,
		"kvorum-node restore backup" + node,
	} {
		args := strings.Fields(line)
		cmd := exec.CommandContext(waittest.Context(t), filepath.Join(dir, args[0]), args[1:]...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65532, Gid: 65532}}
		out, err := cmd.CombinedOutput()
		want := fmt.Sprintf("runs as user 65532, and %s/data belongs to user 0 with mode 755: run `chown -R 65532`", dir)
		if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), want) || strings.Count(string(out), "runs as") != 1 {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}
