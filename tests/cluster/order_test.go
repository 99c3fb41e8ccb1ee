package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Two connections of one user pipeline small and large writes at each node, and a third waits for a lock. All are stock clients.
func TestHandoverFailsNoWriteAndNoWaiter(t *testing.T) {
	t.Parallel()
	c, leader, _ := startRelaying(t, harness.Options{})
	root := c.EnableUsers(harness.User("web", "secret", "root")...)
	inbox := nats.NewInbox()
	var stop atomic.Bool
	var bursts [6]atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop.Store(true)
	for i := range bursts {
		nc := logInAsWeb(t, c, i/2)
		writer := pipeline.Client{Send: pipeline.Native(nc, fmt.Sprint("pipelined", i, ".")), Ordered: true, Rand: rand.New(rand.NewPCG(uint64(i), 1))}
		ctx := bounded(t)
		clients.Go(func() {
			for !stop.Load() {
				if err := writer.Burst(ctx, 40); err != nil || writer.Failed > 0 {
					t.Errorf("connection %d: %d writes failed; order: %v", i, writer.Failed, err)
					stop.Store(true)
				}
				bursts[i].Add(1)
			}
		})
	}
	awaitBursts := func() {
		for i := range bursts {
			before := bursts[i].Load()
			waittest.Until(t, "a burst", func() bool { return bursts[i].Load() > before || stop.Load() })
		}
	}
	waiter := logInAsWeb(t, c, leader)
	var first, second kvpb.LockResponse
	must.OK(t, kvjson.Unmarshal(sendOnce(t, waiter, inbox, "kv.lock.job", `{"ttl":"1h"}`, nil)().Data, &first))
	reply := sendOnce(t, waiter, inbox, "kv.lock.job", `{"ttl":"1h","wait":"60s"}`, nil)
	waittest.Until(t, "the waiter to queue", func() bool { return len(must.In(t).Get(root.Range(bounded(t), client.Prefix("/job/"))).KVs) == 2 })

	for range 4 {
		awaitBursts()
		leader = (leader + 1) % 3
		c.Until("another leader", func(ctx context.Context) bool { return root.MoveLeader(ctx, c.Nodes[leader].Name) == nil })
	}
	awaitBursts()
	must.OK(t, must.Err(root.Delete(bounded(t), string(first.Key))))
	// On a slow machine, its wait has ended before, so the reply need not say that the lock is held.
	if m := reply(); kvjson.Unmarshal(m.Data, &second) != nil || second.Fence <= first.Fence {
		t.Errorf("the waiter gets %v %s", m.Header, m.Data)
	}
}

// Nobody could read a refusal, so the node must slow the publisher down. The burst is larger than a sender's share of its memory.
func TestBurstWithoutRepliesIsStored(t *testing.T) {
	t.Parallel()
	const total = 5000
	c, leader, followers := startRelaying(t, harness.Options{})
	cl, value := c.ClientOf(leader), make([]byte, 8000)
	nc := connect.NATS(t, c.URLs[followers[0]])
	awaitWrite(c, nc)
	for n := range total {
		must.OK(t, nc.Publish(fmt.Sprint("kv.put.burst.", n), value))
	}
	waittest.Until(t, "the last key", func() bool { return must.Err(cl.Get(bounded(t), fmt.Sprint("/burst/", total-1))) == nil })
	must.Equal(t, must.In(t).Get(cl.Range(bounded(t), client.Prefix("/burst/"), client.CountOnly())).Count, total)
}
