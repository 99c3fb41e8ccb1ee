package upgrade

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Stock clients of a user pipeline writes at every node through a rolling upgrade, in which leaders of both releases hand over to
// each other. Only the KeyValue API of the previous release keeps their order. No acknowledged write is lost, and none is applied twice.
func TestRollingUpgradeUnderPipelinedLoad(t *testing.T) {
	t.Parallel()
	c := harness.StartFrom(t, harness.PreviousRelease(t), harness.Options{NatsKV: true, Fanouts: 1})
	root := c.EnableUsers(harness.User("web", "secret", "root")...)
	var stop atomic.Bool
	var bursts [6]atomic.Int64
	var sent atomic.Int64
	var acknowledged sync.Map // the value by revision
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop.Store(true)
	for i := range bursts {
		var nc *nats.Conn
		c.Until("a login", func(context.Context) bool { // a busy node refuses to check a password
			nc, _ = nats.Connect(c.URLs[i/2], nats.UserInfo("web", "secret"), nats.ReconnectWait(100*time.Millisecond), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
			return nc != nil
		})
		t.Cleanup(nc.Close)
		must.In(t).Get(must.In(t).Get(jetstream.New(nc)).CreateKeyValue(waittest.Context(t), jetstream.KeyValueConfig{Bucket: "b"}))
		send, keyValue := pipeline.Native(nc, fmt.Sprint("b.native", i, ".")), i%2 == 0
		if keyValue {
			send = pipeline.KeyValue(nc, fmt.Sprint("$KV.b.keyvalue", i, "."))
		}
		writer := pipeline.Client{Ordered: keyValue, Rand: rand.New(rand.NewPCG(uint64(i), 1)), Send: func(ctx context.Context, writes []pipeline.Write) {
			for j, w := range writes {
				writes[j].Value = fmt.Appendf(nil, "%020d%s", sent.Add(1), w.Value[:min(len(w.Value), 2000)])
			}
			send(ctx, writes)
			for _, w := range writes {
				if w.Revision != 0 {
					acknowledged.Store(w.Revision, string(w.Value[:20]))
				}
			}
		}}
		clients.Go(func() {
			for !stop.Load() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // the replies of a stopped node never come
				before := writer.Acknowledged
				err := writer.Burst(ctx, 20)
				cancel()
				if err != nil {
					t.Errorf("connection %d: %v", i, err)
				}
				if writer.Acknowledged > before {
					bursts[i].Add(1)
				}
			}
		})
	}
	moveLeader := func(node int) {
		c.Until("another leader", func(ctx context.Context) bool { return root.MoveLeader(ctx, c.Nodes[node].Name) == nil })
		for i := range bursts {
			before := bursts[i].Load()
			waittest.Until(t, "a burst", func() bool { return bursts[i].Load() > before })
		}
	}
	for node := range c.Nodes {
		moveLeader(node)
		harness.RestartFrom(harness.Bin(), c.Nodes[node])
		moveLeader(node)
	}
	stop.Store(true)
	clients.Wait()

	last := must.In(t).Get(root.Put(waittest.Context(t), "/b/last", make([]byte, 20))).Revision
	watch := must.In(t).Get(root.Watch(waittest.Context(t), client.Prefix("/b/"), client.From(1)))
	applied := map[string]bool{}
	for revision := int64(0); revision < last; {
		for _, e := range must.In(t).Get(watch.Next(waittest.Context(t))).Events {
			id := string(e.KV.Value[:20])
			if revision = e.KV.ModRevision; applied[id] {
				t.Fatalf("write %s was applied twice", id)
			}
			applied[id] = true
			acknowledged.CompareAndDelete(revision, id)
		}
	}
	for revision, id := range acknowledged.Range {
		t.Fatalf("write %s was acknowledged with revision %d, which does not have it", id, revision)
	}
}
