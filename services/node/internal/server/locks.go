package server

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/failpoint"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/lock"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// locks serves the requests that wait on the leader for a lock, or for a change of its holder. Its goroutine
// owns the waits. A new wait is queued before the events that follow it.
type locks struct {
	log   *slog.Logger
	fail  func(error) // stops the node
	raft  Raft
	queue *wait.Queue[func()]
	waits *lock.Waits
	// count is the number of current and queued waits, events the bytes of queued events.
	count, events atomic.Int64
	missed        int64 // see unlisted; the applier's
}

func newLocks(raft Raft, log *slog.Logger, fail func(error)) *locks {
	return &locks{log: log, fail: fail, raft: raft, queue: wait.NewQueue[func()](), waits: lock.NewWaits()}
}

// run works until ctx ends.
func (l *locks) run(ctx context.Context) {
	for {
		todo := l.queue.Take(ctx)
		if todo == nil {
			return
		}
		for _, fn := range todo {
			fn()
		}
		if err := l.waits.Settle(l.raft.State()); err != nil && !cluster.FailOnStorageError(err, l.fail) {
			l.log.Warn("cannot read the holder of a lock: waiting clients must retry", "error", err)
		}
		l.perform(l.waits.Effects())
	}
}

// begin lets a request wait, unless it has lost its right since it was authorized: judgeAgain may
// already have run.
func (l *locks) begin(w *waiter) {
	failpoint.Reach(failpoint.BeforeLockWait)
	l.count.Add(1)
	l.queue.Put(func() {
		if err := w.precheck(l.raft.State().Judge); err != nil {
			l.count.Add(-1)
			w.Fail(err)
			return
		}
		l.waits.Add(w.wait, l.raft.Now())
		failpoint.Reach(failpoint.AfterLockWait)
	})
}

func (l *locks) perform(e lock.Effects) {
	for _, w := range e.Begun {
		w.Tag.(*waiter).timer = time.AfterFunc(time.Duration(w.Until-l.raft.Now()), func() {
			l.queue.Put(func() { l.waits.Over(w) })
		})
	}
	if len(e.Keep)+len(e.Release)+len(e.Ended) > 0 {
		l.raft.Do(func(m *member.Member) {
			m.Waited(e, func(w *lock.Wait) replica.Read {
				return replica.Read{Deadline: l.raft.Deadline(), Tag: w.Tag}
			})
		})
	}
	for _, w := range e.Ended {
		l.ended(w)
	}
	for _, f := range e.Failed {
		failpoint.Reach(failpoint.LockWaitFailed)
		l.ended(f.Wait)
		f.Tag.(*waiter).Fail(f.Err)
	}
}

func (l *locks) ended(w *lock.Wait) {
	l.count.Add(-1)
	if t := w.Tag.(*waiter).timer; t != nil {
		t.Stop()
	}
}

// changed queues the events of an apply, unless there are no waiters.
func (l *locks) changed(events []*kvpb.Event) {
	if l.count.Load() == 0 {
		return
	}
	var of []*kvpb.Event
	var bytes int64
	for _, e := range events {
		if _, _, ok := lock.Contender(e.Kv.Key); ok {
			of, bytes = append(of, e), bytes+int64(lockEventBytes+e.Kv.DataBytes())
		}
	}
	if len(of) == 0 {
		return
	}
	if l.events.Add(bytes) > lockEventsBytesMax {
		l.events.Add(-bytes)
		l.fellBehind()
		return
	}
	l.queue.Put(func() {
		l.events.Add(-bytes)
		for _, e := range of {
			l.waits.Event(e)
		}
	})
}

// unlisted takes the last revision that has deleted contenders without events.
func (l *locks) unlisted(revision int64) {
	if revision > l.missed {
		l.missed = revision
		l.fellBehind()
	}
}

// fellBehind makes all waiters retry, since events are missing.
func (l *locks) fellBehind() {
	l.queue.Put(func() {
		l.waits.Clear(api.Errorf(api.KindOverloaded, "this node has fallen behind with lock notifications: retry with the same %s", api.HeaderMsgID))
	})
}

// judgeAgain makes all waiters retry, since they may have lost their permission.
func (l *locks) judgeAgain() {
	l.queue.Put(func() {
		l.waits.Clear(api.Errorf(api.KindUnavailable, "users or roles changed while the request was waiting: retry with the same %s to keep your place in the queue", api.HeaderMsgID))
	})
}

// onRole runs on the consensus goroutine.
func (l *locks) onRole(role replica.Role) { l.queue.Put(func() { l.waits.Lead(role) }) }

// stop answers all waiters, because the node stops.
func (l *locks) stop(ctx context.Context) {
	done := make(chan struct{})
	l.queue.Put(func() { l.waits.Lead(replica.Role{}) })
	l.queue.Put(func() { close(done) })
	select {
	case <-done:
	case <-ctx.Done():
	}
}
