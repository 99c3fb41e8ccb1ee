package cluster

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func saveBackupOf(t *testing.T, c *harness.Cluster) string {
	file := filepath.Join(t.TempDir(), "backup")
	harness.Run(t, "kvorum", "snapshot", "save", file, "--server", c.URLs[0], "--timeout", "1m")
	return file
}

// A restored copy has the secret, the token and the names of its origin, and some of its addresses in its settings.
func TestTwinClusters(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	origin, ports := c.Client(), harness.FreePorts(t, 9)
	c.Until("node-1 to lead", func(ctx context.Context) bool { return origin.MoveLeader(ctx, "node-1") == nil })
	peers := "node-1=" + ports[0] + ",node-2=" + ports[3] + ",node-3="
	copyOf := func(p *harness.Process, at []string) *harness.Process { // it keeps the origin's --routes
		twin := harness.NewProcess(t, p.Name, filepath.Join(harness.Bin(), "kvorum-node"), p.Args()...)
		twin.With("--data-dir", t.TempDir(), "--peers", peers+ports[6], "--peer-listen", at[0], "--route-listen", at[1], "--listen", at[2])
		return twin
	}
	first, second, third := copyOf(c.Nodes[0], ports), copyOf(c.Nodes[1], ports[3:]), copyOf(c.Nodes[2], ports[6:])
	first.Restore(saveBackupOf(t, c))
	harness.StartAll([]*harness.Process{first, second, third})
	first.AwaitLog("another cluster")
	twin := connect.Client(t, ports[2], client.GivenServersOnly())
	awaitVoters(t, c, twin, 3)
	harness.Wipe(second)
	second.Restart("--peers", peers+c.Nodes[2].Flag("--peer-listen"))
	second.AwaitLog("--peers names nodes of two clusters")

	c.AwaitPut("a write to the twin", twin, "/twin", nil)
	c.AwaitPut("a write to the origin", origin, "/origin", nil)
	for key, cl := range map[string]*client.Client{"/twin": origin, "/origin": twin} {
		if _, err := cl.Get(bounded(t), key); api.KindOf(err) != api.KindNotFound {
			t.Errorf("%s in the other cluster: %v", key, err)
		}
	}
	for _, cl := range []*client.Client{twin, origin} {
		c.Until("the status to report the contact", func(ctx context.Context) bool {
			all, err := cl.StatusAll(ctx)
			return err == nil && slices.ContainsFunc(diagnosis.Judge(diagnosis.Observe(ctx, cl, all)).Findings, func(f diagnosis.Finding) bool {
				return strings.Contains(f.Summary, "another cluster is in contact")
			})
		})
	}
	awaitVoters(t, c, origin, 3)
}

// The old majority returns after a restore under a new token. It must not serve, and its data stays usable.
func TestOldMajorityYields(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	file, restored, old := saveBackupOf(t, c), c.Nodes[0], c.Nodes[1:]
	// The old cluster has itself been restored, with a higher revision than its successor will have.
	harness.Wipe(c.Nodes...)
	restored.Restore(file, "--bump-revision", "2000000000")
	harness.StartAll(c.Nodes)
	awaitVoters(t, c, c.Client(), 3)
	for i := range c.Nodes {
		c.AwaitStatus("all to know the voters", c.ClientOf(i), i, func(s *kvpb.StatusResponse) bool {
			return len(s.Members) == 3 && !slices.ContainsFunc(s.Members, (*kvpb.Member).GetLearner)
		})
	}
	harness.KillAll(c.Nodes)
	restored.With("--cluster-token", "restored-1", "--peers", "node-1="+restored.Flag("--peer-listen"))
	restored.Restore(file, "--cluster-token", "restored-1")
	restored.Start()
	c.AwaitPut("a write to the restored cluster", c.ClientOf(0), "/new", nil)
	harness.StartAll(old)
	for _, p := range old {
		if p.Wait() == 0 || !strings.Contains(p.Log(), "predates a restore") {
			t.Errorf("%s has not refused to start", p.Name)
		}
	}

	// Without its disk, the restored node founds no empty cluster.
	harness.Wipe(restored)
	restored.Start()
	if restored.Wait() == 0 || !strings.Contains(restored.Log(), "is that of a restored cluster") {
		t.Error("the restored node has not refused an empty directory")
	}
	harness.StartAll(old)
	c.AwaitPut("a write to the old cluster", c.ClientOf(1), "/old", nil)
}
