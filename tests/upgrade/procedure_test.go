package upgrade

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// The way back of docs/operate/upgrade.md: 0.4.0 restores a backup of an upgraded cluster.
func TestGoingBackWithANewBackup(t *testing.T) {
	released := harness.FourthRelease(t)
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.AwaitVersion(1, roster.Version)
	ctx, node := waittest.Context(t), c.Nodes[0]
	c.AwaitPut("a write after the upgrade", c.Client(), "/new", []byte("kept"))
	backup := filepath.Join(t.TempDir(), "new.backup")
	harness.Run(t, "kvorum", "snapshot", "save", backup, "--server", c.URLs[0], "--timeout", "30s")

	harness.Wipe(node)
	harness.Output(t, exec.Command(filepath.Join(released, "kvorum-node"), "restore", backup,
		"--name", node.Name, "--data-dir", node.Flag("--data-dir"), "--peers", node.Flag("--peers")))
	node.From(released)
	node.Start()
	cl := c.ClientOf(0)
	c.AwaitStatus("the node to answer reads", cl, 0, (*kvpb.StatusResponse).GetReady)
	kept := must.Get(cl.Get(ctx, "/new"))
	if string(kept.Value) != "kept" {
		t.Errorf("the restored value is %q", kept.Value)
	}
}

// Today's programs and those of the previous release restore each other's backups, and open each other's restored data.
func TestBackupsInBothDirections(t *testing.T) {
	previous, current := harness.PreviousRelease(t), harness.Bin()
	for name, programs := range map[string]struct{ saves, restores string }{
		"upgrade":  {previous, current},
		"rollback": {current, previous},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.StartFrom(t, programs.saves, harness.Options{Nodes: 1})
			c.AwaitVersion(1, roster.Version)
			ctx, node := waittest.Context(t), c.Nodes[0]
			c.AwaitPut("a write", c.Client(), "/saved", []byte("kept"))
			backup := filepath.Join(t.TempDir(), "saved.backup")
			harness.Output(t, exec.Command(filepath.Join(programs.saves, "kvorum"), "snapshot", "save", backup, "--server", c.URLs[0], "--timeout", "30s"))

			harness.Wipe(node)
			harness.Output(t, exec.Command(filepath.Join(programs.restores, "kvorum-node"), "restore", backup,
				"--name", node.Name, "--data-dir", node.Flag("--data-dir"), "--peers", node.Flag("--peers")))
			for _, runs := range []string{programs.restores, programs.saves} {
				node.From(runs)
				node.Start()
				cl := c.ClientOf(0)
				c.AwaitPut("a write after the restore", cl, "/later", []byte(runs))
				must.Equal(t, string(must.Get(cl.Get(ctx, "/saved")).Value), "kept")
				node.Kill()
			}
		})
	}
}

// An upgraded node accepts a gateway's report while the cluster version is one without reports.
func TestGatewayReportsDuringAnUpgrade(t *testing.T) {
	c := harness.StartFrom(t, harness.ThirdRelease(t), harness.Options{})
	upgradeMajority(c)
	cl := c.ClientOf(0)
	must.OK(t, cl.Call(waittest.Context(t), api.SubjectGateway, &kvpb.GatewayRequest{Id: "a.etcd"}, &kvpb.GatewayResponse{}))
}

// A node of 0.4.0 with an empty disk must not replay the log of an upgraded cluster: it would
// skip the entry that raises the version, and serve a different state.
func TestOutdatedNodeWithAnEmptyDisk(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	c.AwaitVersion(len(c.Nodes), roster.Version)
	node := c.Nodes[2]
	harness.Wipe(node)
	node.From(harness.FourthRelease(t))
	node.Start()
	c.Nodes[0].AwaitLog("runs an earlier release")
	node.AwaitLog("requires all initial members")

	node.Kill()
	node.From(harness.Bin())
	node.Start()
	c.AwaitStatus("the upgraded node to answer reads", c.ClientOf(0), 2, (*kvpb.StatusResponse).GetReady)
}
