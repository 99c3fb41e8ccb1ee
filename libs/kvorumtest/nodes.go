package kvorumtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/hosted"
	"github.com/kvorum/kvorum/services/node"
)

const clusterToken = "kvorumtest"

// member is a node, which keeps its ports and its data while it is stopped.
type member struct {
	service
	cfg node.Config
}

func newMember(t testing.TB, name, secret string, log *slog.Logger) *member {
	t.Helper()
	reserve := func() string {
		t.Helper()
		address, reservation, err := svc.ReserveFree()
		if err != nil {
			t.Fatalf("kvorumtest: %v", err)
		}
		t.Cleanup(func() { reservation.Close() })
		return address
	}
	return &member{cfg: node.Config{
		Name: name, NewCluster: true, Token: clusterToken, Secret: secret, DataDir: t.TempDir(), Version: svc.ProgramVersion(), Logger: log.With("node", name),
		Advertise: "127.0.0.1", Listen: reserve(), PeerListen: reserve(), RouteListen: reserve(), LogRetainBytes: 64 << 20,
		EtcdListen: reserve(), Gateway: hosted.Gateway, NatsKV: true, KeyValue: hosted.KeyValue(),
	}}
}

func (m *member) start() {
	m.service.start(func(ctx context.Context) error { return node.Run(ctx, m.cfg) })
}

func (c *Cluster) node(i int) *member {
	c.t.Helper()
	if i < 0 || i >= len(c.nodes) {
		c.t.Fatalf("kvorumtest: there is no node %d: want 0 to %d", i, len(c.nodes)-1)
	}
	return c.nodes[i]
}

// Stop shuts a node down as SIGTERM does, and keeps its data. If no majority is left running, the other nodes refuse requests.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	if err := c.node(i).stop(); err != nil {
		c.t.Fatalf("kvorumtest: node %d: %v", i, err)
	}
}

// Restart stops a node if it is running, and starts it again with its data and ports. If a majority of the nodes is running then,
// Restart returns when all running nodes serve requests and watches.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Stop(i)
	c.nodes[i].start()
	var running []int
	for i, m := range c.nodes {
		if m.running() {
			running = append(running, i)
		}
	}
	if len(running) > len(c.nodes)/2 {
		for _, i := range running {
			c.awaitNode(i)
			c.awaitFanout(i)
		}
	}
}

// Leader waits until a running node leads, and returns its number.
func (c *Cluster) Leader() (leader int) {
	c.t.Helper()
	c.await("a leader", func(ctx context.Context) error {
		status, err := c.client.Status(ctx)
		if err != nil {
			return err
		}
		leader = slices.IndexFunc(c.nodes, func(m *member) bool { return m.running() && m.cfg.Name == status.GetLeader() })
		if leader < 0 {
			return errors.New("no running node leads")
		}
		return nil
	})
	return leader
}

// awaitNode waits until a node serves all APIs at the newest cluster version.
func (c *Cluster) awaitNode(i int) {
	c.t.Helper()
	m := c.nodes[i]
	c.awaitAt(i, m.cfg.Name, func(ctx context.Context, cl *client.Client) error {
		status, err := cl.StatusOf(ctx, m.cfg.Name)
		if err != nil {
			return err
		}
		if !status.GetReady() {
			return fmt.Errorf("not ready: %v", status)
		}
		return nil
	})
}

// awaitFanout waits until the watch fan-out has a NATS route to a node. Until then, plain NATS subscribers on that node miss
// events.
func (c *Cluster) awaitFanout(i int) {
	c.t.Helper()
	c.awaitAt(i, "watches", func(ctx context.Context, cl *client.Client) error {
		_, err := cl.Sync(ctx, client.All())
		return err
	})
}

// stopAll stops the fan-out, and then all nodes at once.
func (c *Cluster) stopAll() {
	errs := make([]error, len(c.nodes))
	var wg sync.WaitGroup
	err := c.fanout.stop()
	for i, m := range c.nodes {
		wg.Go(func() { errs[i] = m.stop() })
	}
	wg.Wait()
	if err := errors.Join(err, errors.Join(errs...)); err != nil {
		c.t.Errorf("kvorumtest: %v", err)
	}
}
