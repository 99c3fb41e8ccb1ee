package raftnode

import (
	"context"
	"runtime/trace"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/services/node/internal/resultcache"
)

// applier owns the state machine: it applies entries in their order, answers the
// writes behind them and tells the observer and the readers.
type applier struct {
	node          *Node
	queue         *wait.Queue[member.ApplyItem]
	bytes         int // applied since checkpointDue was last notified
	checkpointDue wait.Signal
	// When the oldest item in the queue, and the oldest in progress, was put; 0 for none.
	queued, taken atomic.Int64

	resultcache.Cache // for member.Apply
}

func (a *applier) put(it member.ApplyItem) {
	a.queued.CompareAndSwap(0, a.node.Now())
	a.queue.Put(it)
}

// do runs fn between two applies and waits for it; false if the applier has
// stopped.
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

// run works until ctx ends or the state fails.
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

// Applied, Answer and Published are member.Audience's.
func (a *applier) Applied(done member.Applied) {
	a.node.box.put(func(in *inputs) { in.Applied = append(in.Applied, done) })
}

func (a *applier) Answer(tag any, res mvcc.Result) { tag.(Proposer).Done(res) }

func (a *applier) Published(p *mvcc.Published, events []*kvpb.Event) {
	a.node.opts.Cluster.Learn(p.Roster)
	a.node.observer.Applied(p, events)
	a.node.readers.published(p)
}

// adopt makes m the state machine in use. The clock of leases is exchanged on
// the consensus goroutine, in the order of what is applied.
func (a *applier) adopt(m *mvcc.Machine, opened member.Applied) {
	p := m.Published()
	a.Cache = resultcache.Cache{} // a snapshot may skip a purge
	a.Applied(opened)
	a.node.machine.Store(m)
	a.node.opts.Cluster.Learn(p.Roster)
	a.node.observer.Restored(p)
	a.node.readers.published(p)
}
