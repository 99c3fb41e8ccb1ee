package kvtools

import (
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

// The wait begins before the node has started, and there is no watch fan-out.
func TestWaitOutlastsAnOutage(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.AwaitPut("the first value", c.Client(), "/state", []byte("running"))
	c.Nodes[0].Kill()
	cmd := harness.Command(t, "kvorum", "--server", c.URLs[0], "wait", "/state", "done")
	cmd.Env = append(cmd.Environ(), "KVORUM_CLI_TIMEOUT=1s")
	wait := harness.Background(t, cmd)
	wait.AwaitLog("still waiting")
	c.Nodes[0].Start()
	wait.AwaitLog("the cluster answers again")
	c.AwaitPut("the awaited value", c.Client(), "/state", []byte("done"))
	if code := wait.Wait(); code != 0 {
		t.Errorf("exit code %d: %s", code, wait.Log())
	}
}
