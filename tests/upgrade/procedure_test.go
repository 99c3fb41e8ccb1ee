package upgrade

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// Today's programs and those of the previous release restore each other's backups. Today's also open what the previous ones restored.
func TestBackupsInBothDirections(t *testing.T) {
	previous, current := harness.PreviousRelease(t), harness.Bin()
	for name, programs := range map[string]struct{ saves, restores string }{
		"upgrade":  {previous, current},
		"rollback": {current, previous},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.StartFrom(t, programs.saves, harness.Options{Nodes: 1})
			c.AwaitStatus("the cluster version", c.Client(), 0, func(s *kvpb.StatusResponse) bool { return capability.FastHashes.At(uint32(s.GetClusterVersion())) })
			ctx, node := waittest.Context(t), c.Nodes[0]
			c.AwaitPut("a write", c.Client(), "/saved", []byte("kept"))
			backup := filepath.Join(t.TempDir(), "saved.backup")
			harness.Output(t, exec.Command(filepath.Join(programs.saves, "kvorum"), "snapshot", "save", backup, "--server", c.URLs[0], "--timeout", "30s"))

			harness.Wipe(node)
			harness.Output(t, exec.Command(filepath.Join(programs.restores, "kvorum-node"), "restore", backup,
				"--name", node.Name, "--data-dir", node.Flag("--data-dir"), "--peers", node.Flag("--peers")))
			for _, runs := range []string{programs.restores, current} {
				node.From(runs)
				node.Start()
				cl := c.ClientOf(0)
				c.AwaitPut("a write after the restore", cl, "/later", []byte(runs))
				must.Equal(t, string(must.In(t).Get(cl.Get(ctx, "/saved")).Value), "kept")
				node.Kill()
			}
		})
	}
}

// A node of 0.9.0 with an empty disk must not replay the log of an upgraded cluster.
func TestOutdatedNodeWithAnEmptyDisk(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	c.AwaitVersion(len(c.Nodes), roster.Version)
	node := c.Nodes[2]
	harness.Wipe(node)
	node.From(harness.OldRelease(t, 9))
	node.Start()
	c.Nodes[0].AwaitLog("runs an earlier release")

	node.Kill()
	node.From(harness.Bin())
	node.Start()
	c.AwaitStatus("the upgraded node to answer reads", c.ClientOf(0), 2, (*kvpb.StatusResponse).GetReady)
}
