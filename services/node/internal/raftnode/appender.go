package raftnode

import (
	"context"
	"runtime"
	"runtime/trace"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// appender writes the Raft log, one durable write at a time. All queued items that fit are combined into the next write.
type appender struct {
	node    *Node
	queue   *wait.Queue[member.LogItem]
	log     store.Log
	clock   func() int64
	metrics *Metrics
	began   logWrite // the write that is under way
	// fastest is the duration of the fastest recent durable write. Each slower write raises the value a little, so that it
	// follows a disk that has become slower.
	fastest atomic.Int64
}

func (a *appender) put(it member.LogItem) { a.queue.Put(it) }

// run works until ctx ends or the log fails.
func (a *appender) run(ctx context.Context) {
	for {
		items := a.queue.Take(ctx)
		if items == nil {
			return
		}
		// Yield, so that the new entries are sent to the followers before the log write begins. The goroutines that send the
		// entries are in this thread's run queue, and would be stuck there during the write's system call.
		runtime.Gosched()
		for len(items) > 0 {
			w := member.Join(items, member.LogBytesMax)
			began := a.clock()
			a.began.begin(began)
			region := trace.StartRegion(ctx, "log write")
			err := w.Do(a.log, a)
			region.End()
			a.began.end()
			if err != nil {
				a.node.opts.Fail(err)
				return
			}
			took := a.clock() - began
			a.metrics.wrote(&w, time.Duration(took))
			if w.Durable() && !w.Installs() {
				a.fastest.Store(min(took, (127*a.fastest.Load()+took)/128))
			}
			items = items[w.Len():]
		}
	}
}

// Install, Send and Appended implement member.LogOwner.
func (a *appender) Install(b store.Batch) error { return a.node.snapshots.install(b) }

func (a *appender) Send(msgs []*raftpb.Message) { a.node.consensus.send(msgs) }

func (a *appender) Appended(tasks []*replica.AppendTask) {
	a.node.box.put(func(in *inputs) { in.Appended = append(in.Appended, tasks...) })
}
