package upgrade

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

const advice = "rolling upgrades start from 0.10.0"

// awaitAdvice waits until the status, asked at a node, says what to do.
func awaitAdvice(c *harness.Cluster, node int) {
	cl := c.ClientOf(node)
	c.Until("the status to give advice", func(ctx context.Context) bool {
		all, err := cl.StatusAll(ctx)
		if err != nil {
			return false
		}
		for _, f := range diagnosis.Judge(diagnosis.Observe(ctx, cl, all)).Findings {
			if strings.Contains(f.Detail, advice) {
				return true
			}
		}
		return false
	})
}

// A rolling upgrade that skips a release stops at its first node. The cluster keeps serving, and the node can go back.
func TestSkippedReleaseIsRefused(t *testing.T) {
	released := harness.OldRelease(t, 3)
	c := harness.StartFrom(t, released, harness.Options{})
	c.AwaitVersion(len(c.Nodes), 3) // below its own version, it splits change records differently
	l, node := &load{t: t, c: c}, c.Nodes[0]
	l.burst(syscall.SIGKILL, 0)
	node.From(harness.Bin())
	node.Start()
	node.AwaitLog("stop all nodes and upgrade them together")
	c.AwaitPut("a write to the others", c.ClientOf(1), "/meanwhile", nil)
	awaitAdvice(c, 0)
	if exec.Command(filepath.Join(harness.Bin(), "kvorum"), "status", "--check", "--node", node.Name, "--server", c.URLs[0]).Run() == nil {
		t.Error("the check of the upgraded node succeeds")
	}
	harness.RestartFrom(released, node)
	l.check(0)
}

// upgradeMajority upgrades two nodes of three after a full stop. The third stays down, which keeps the cluster version low.
func upgradeMajority(c *harness.Cluster) {
	c.Nodes[2].Terminate()
	harness.RestartFrom(harness.Bin(), c.Nodes[:2]...)
	c.AwaitStatus("a leader", c.ClientOf(0), 0, func(s *kvpb.StatusResponse) bool { return s.GetLeader() != "" })
}
