package etcd

import (
	"context"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A client that tries a partitioned node first gets every write applied elsewhere, once.
func TestClientLeavesPartitionedNode(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	c.Nodes[0].Restart("--secret-file", must.TempFile(t, "secret", "a-secret-that-the-others-do-not-have"))
	c.Nodes[0].AwaitLog("partitioned from the cluster")
	c.AwaitPut("the others have a leader", c.ClientOf(1), "/ready", nil)
	cli := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: c.Etcd}))
	defer cli.Close()
	const puts = 12 // the client uses its endpoints in turn
	for range puts {
		must.OK(t, must.Err(cli.Put(t.Context(), "/a", "")))
	}
	c.Until("a read succeeds", func(ctx context.Context) bool {
		got, err := cli.Get(ctx, "/a")
		if err == nil && got.Kvs[0].Version != puts {
			t.Errorf("%d puts made %d versions", puts, got.Kvs[0].Version)
		}
		return err == nil
	})
}
