package raftnode

import (
	"context"
	"runtime/trace"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// applier owns the state machine. It applies committed entries in order, answers the writes that proposed them, and notifies the
// observer and the waiting reads.
type applier struct {
	node          *Node
	queue         *wait.Queue[member.ApplyItem]
	bytes         int // applied since checkpointDue was last notified
	checkpointDue wait.Signal
	// queued is when the oldest item in the queue was added, and taken is when the oldest item that is being applied was added.
	// Each is 0 if there is no such item.
	queued, taken atomic.Int64

	resultCache // for member.Apply
}

func (a *applier) put(it member.ApplyItem) {
	a.queued.CompareAndSwap(0, a.node.Now())
	a.queue.Put(it)
}

// do runs fn on the applier's goroutine, between two applies, and waits for it. It returns false if ctx ends first.
func (a *applier) do(ctx context.Context, fn func()) bool {
	done := make(chan struct{})
	a.put(member.ApplyItem{Call: func() { fn(); close(done) }})
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// run applies entries until ctx ends or the state machine fails.
func (a *applier) run(ctx context.Context) {
	for {
		items := a.queue.Take(ctx)
		if items == nil {
			return
		}
		a.taken.Store(a.queued.Swap(0))
		for len(items) > 0 {
			tasks := member.Run(items, member.ApplyEntriesMax)
			if len(tasks) == 0 {
				items[0].Call()
				items = items[1:]
				continue
			}
			items = items[len(tasks):]
			region := trace.StartRegion(ctx, "apply")
			bytes, err := member.Apply(a.node.machine.Load(), tasks, a)
			region.End()
			if err != nil {
				a.node.opts.Fail(err)
				return
			}
			if a.bytes += bytes; a.bytes >= checkpointBytes {
				a.bytes = 0
				a.checkpointDue.Notify()
			}
		}
		a.taken.Store(0)
	}
}

// Applied, Answer and Published implement member.Audience.
func (a *applier) Applied(done member.Applied) {
	a.node.box.put(func(in *inputs) { in.Applied = append(in.Applied, done) })
}

func (a *applier) Answer(tag any, res mvcc.Result) { tag.(Proposer).Done(res) }

func (a *applier) Published(p *mvcc.Published, events []*kvpb.Event) {
	a.node.opts.Cluster.Learn(p.Roster)
	a.node.observer.Applied(p, events)
	a.node.readers.published(p)
}

// adopt replaces the state machine with m after a snapshot was installed. The consensus goroutine gets the new lease timers
// through the mailbox, in order with the results of earlier and later applies.
func (a *applier) adopt(m *mvcc.Machine, opened member.Applied) {
	p := m.Published()
	a.resultCache = resultCache{} // the snapshot may include a purge, whose values must not stay in the cache
	a.Applied(opened)
	a.node.machine.Store(m)
	a.node.opts.Cluster.Learn(p.Roster)
	a.node.observer.Restored(p)
	a.node.readers.published(p)
}
