package cluster

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// stockClient connects to the first of the URLs that accepts it.
func stockClient(t *testing.T, urls ...string) *nats.Conn {
	t.Helper()
	return connect.NATS(t, strings.Join(urls, ","), nats.DontRandomize(), nats.ReconnectWait(50*time.Millisecond))
}

// leafNode starts a NATS server that tries the nodes in order, and returns its URL.
func leafNode(t *testing.T, c *harness.Cluster) string {
	t.Helper()
	s := natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(c.Leafs...)})
	c.Until("the leaf node connects", func(context.Context) bool { return s.NumLeafNodes() > 0 })
	return s.ClientURL()
}

// Clients of every kind leave a partitioned node, even if they send nothing.
func TestClientsLeavePartitionedNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Doors: true, OwnUsers: true})
	otherSecret := must.TempFile(t, "secret", "a-secret-that-the-others-do-not-have")
	c.Nodes[0].Restart("--secret-file", otherSecret)
	c.Until("node-1 notices", func(context.Context) bool { return strings.Contains(c.Nodes[0].Log(), "partitioned from the cluster") })
	idle := connect.Client(t, strings.Join(c.URLs, ","), client.NATS(nats.DontRandomize()))
	stock, far := stockClient(t, c.URLs...), stockClient(t, leafNode(t, c))
	for name, nc := range map[string]*nats.Conn{"the Go client": idle.Conn(), "a stock client": stock, "a leaf node's client": far} {
		c.Until(name+" moves", func(context.Context) bool { return nc.ConnectedServerName() != "node-1" })
		c.Until(name+" writes", func(ctx context.Context) bool {
			cl := client.New(nc)
			defer cl.Close()
			_, err := cl.Put(ctx, "/a", nil)
			return err == nil
		})
	}
}

// A node whose peers are silent cannot tell that no majority exists, and still serves reads.
func TestReadsWithoutAnyMajority(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	ours, stock := c.ClientOf(0), stockClient(t, c.URLs[0])
	must.OK(t, must.Err(ours.Put(ctx, "/a", []byte("1"))))
	sameDigests(t, c)
	before := ours.Conn().Stats().Reconnects
	c.Nodes[1].Signal(syscall.SIGSTOP)
	c.Nodes[2].Signal(syscall.SIGSTOP)
	c.Until("the stock client is disconnected and returns", func(context.Context) bool { return stock.Stats().Reconnects > 0 })
	if n := ours.Conn().Stats().Reconnects - before; n != 0 {
		t.Errorf("the Go client reconnected %d times", n)
	}
	for name, cl := range map[string]*client.Client{"connected": ours, "stock": client.New(stock), "new": c.ClientOf(0)} {
		if kv, err := cl.Get(ctx, "/a", client.Serializable()); err != nil || string(kv.Value) != "1" {
			t.Errorf("%s client: read %q, %v", name, kv.Value, err)
		}
		if s, err := cl.StatusOf(ctx, "node-1"); err != nil || s.GetReady() {
			t.Errorf("%s client: status %v, %v", name, s, err)
		}
	}
}
