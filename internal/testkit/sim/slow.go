package sim

import (
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The values of Options.Slow.
const (
	// SlowLeader slows down the node that leads at that moment.
	SlowLeader = 1 + iota
	// SlowAny slows down a random node.
	SlowAny
	// SlowAll slows down all nodes.
	SlowAll
)

const (
	// slowMillis is the shortest time for which a cluster stays slow.
	slowMillis = 20_000
	// slowServeMillis is how long each step may take meanwhile, including its repeats and an election.
	slowServeMillis = 30_000
	// slowLease must last through that time, with a TTL of slowLeaseTTL.
	slowLease    = 1 << 40
	slowLeaseTTL = 30_000 * ms
)

// staySlow slows down a healed cluster, which must keep serving writes, reads, renewals and events.
// An election timeout below the default makes no such promise.
func (w *world) staySlow() {
	if w.o.Slow == 0 || w.o.ElectionTicks != 0 && w.o.ElectionTicks < 20 {
		return
	}
	holder := &tenure{client: w.newClient(), id: slowLease, ttl: slowLeaseTTL}
	w.mustFinish("no lease was granted", func(done func()) { holder.grant(func(bool) { done() }) })
	one := w.leader()
	if one == nil || w.o.Slow == SlowAny {
		one = w.nodes[w.rng.IntN(len(w.nodes))]
	}
	w.patience = int64(timing.Scale(0).Request())
	w.slowDown(func(n *node) bool { return n == one || w.o.Slow == SlowAll })
	for end := w.now + slowMillis*ms; w.now < end; w.run(1000 * ms) {
		var revision int64
		w.mustFinish("no write was acknowledged", func(done func()) {
			put := &kvpb.PutRequest{Key: []byte(watchedKeys[0]), Value: []byte{}}
			holder.write(&command.Command{Op: &command.Command_Put{Put: put}}, func(res mvcc.Result, _ int64) {
				revision = res.Revision
				done()
			})
		})
		w.mustRenew(holder)
		w.mustRead(revision)
		w.mustRenew(holder)
		w.mustPublish(revision)
		w.report.SlowRounds++
	}
	w.slowDown(func(*node) bool { return false })
	w.mustFinish("the lease was not revoked", holder.revoke)
	w.until(endMillis, w.unfinished)
}

// slowDown sets which nodes have a slow disk and slow links. Each fan-out shares a node's links.
func (w *world) slowDown(slow func(*node) bool) {
	delay := func(a, b *node) int64 {
		if a == b || !slow(a) && !slow(b) {
			return 0
		}
		return w.o.SlowRoundTripMillis * ms / 2
	}
	for _, n := range w.nodes {
		w.tell("node %d is slow: %t", n.id, slow(n))
		if n.disk.syncDelay = 0; slow(n) {
			n.disk.syncDelay = w.o.SlowSyncMillis * ms
		}
		for _, other := range w.nodes {
			w.net.SetDelay(cluster, n.id, other.id, delay(n, other))
		}
		if w.watching == nil {
			continue
		}
		for i, f := range w.watching.fanouts {
			r, d := w.watching.route(f, n), delay(n, w.nodes[i%len(w.nodes)])
			r.toNode.delay, r.toFanout.delay = d, d
		}
	}
}

// mustFinish calls start, and lets time pass until that has called done.
func (w *world) mustFinish(failure string, start func(done func())) {
	err := errors.New("slow cluster: " + failure)
	start(func() { err = nil })
	w.until(slowServeMillis, func() error { return err })
}

// mustRead demands a linearizable read that sees a revision, at a random member.
func (w *world) mustRead(revision int64) {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	if !n.up || !n.belongs() {
		return
	}
	w.mustFinish(fmt.Sprintf("node %d has served no read", n.id), func(done func()) {
		r := &request{done: func() {
			if has := n.machine.Published().Revision; has < revision {
				w.fail("slow cluster: stale read at node %d: revision %d after %d", n.id, has, revision)
			}
			done()
		}}
		r.refuse = func() { n.arrive(func() { n.read(r) }) }
		n.arrive(func() { n.read(r) })
	})
}

func (w *world) mustRenew(t *tenure) {
	began := w.now
	w.until(slowServeMillis, func() error {
		if t.acked >= began {
			return nil
		}
		t.renew(func(bool) {})
		return errors.New("slow cluster: no renewal was acknowledged")
	})
}

// mustPublish demands that every watch gets past a revision.
func (w *world) mustPublish(revision int64) {
	if w.watching == nil {
		return
	}
	w.until(slowServeMillis, func() error {
		if err := w.watching.delivered(api.Position{Revision: revision}); err != nil {
			return fmt.Errorf("slow cluster: %w", err)
		}
		return nil
	})
}
