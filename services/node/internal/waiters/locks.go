// Package waiters serves the requests that wait on the leader for a lock or an election.
package waiters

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
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// lockEventsBytesMax bounds the changes of contenders that wait to be looked at. Each counts
	// lockEventBytes besides its key and value.
	lockEventsBytesMax = 32 << 20
	lockEventBytes     = 256
)

var (
	errFellBehind   = api.Errorf(api.KindOverloaded, "this node has fallen behind with lock notifications: retry with the same %s", api.HeaderMsgID)
	errUsersChanged = api.Errorf(api.KindUnavailable, "users or roles changed while the request was waiting: retry with the same %s to keep your place in the queue", api.HeaderMsgID)
)

// Raft is the part of raftnode.Node that waiters use.
type Raft interface {
	State() *mvcc.Published
	Role() replica.Role
	Now() int64
	Deadline() int64
	Propose(replica.Proposal)
	Do(func(*member.Member))
}

// Locks serves the requests that wait on the leader for a lock, or for a change of its holder. Its goroutine
// owns the waits. A new wait is queued before the events that follow it.
type Locks struct {
	log   *slog.Logger
	fail  func(error) // stops the node
	raft  Raft
	queue *wait.Queue[func()]
	waits *lock.Waits
	// count is the number of current and queued waits, events the bytes of queued events.
	count, events atomic.Int64
	missed        int64 // the last value of unlisted in Applied; owned by the applier
}

// New returns Locks that serve nobody before Run.
func New(raft Raft, log *slog.Logger, fail func(error)) *Locks {
	return &Locks{log: log, fail: fail, raft: raft, queue: wait.NewQueue[func()](), waits: lock.NewWaits()}
}

// Run works until ctx ends.
func (l *Locks) Run(ctx context.Context) {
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

// begin lets a request wait, unless it has lost its right since it was authorized: Revoked may
// already have run.
func (l *Locks) begin(w *waiter) {
	failpoint.Reach(failpoint.BeforeLockWait)
	l.count.Add(1)
	l.queue.Put(func() {
		if err := w.Precheck(l.raft.State().Judge); err != nil {
			l.count.Add(-1)
			w.Fail(err)
			return
		}
		l.waits.Add(w.wait, l.raft.Now())
		failpoint.Reach(failpoint.AfterLockWait)
	})
}

func (l *Locks) perform(e lock.Effects) {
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

func (l *Locks) ended(w *lock.Wait) {
	l.count.Add(-1)
	if t := w.Tag.(*waiter).timer; t != nil {
		t.Stop()
	}
}

// Waiting returns the number of requests that wait.
func (l *Locks) Waiting() int64 { return l.count.Load() }

// Applied passes the events of applied entries to the waiters, if there are any. It runs on the applier. unlisted is the last
// revision that has deleted contenders without events.
func (l *Locks) Applied(events []*kvpb.Event, unlisted int64) {
	if unlisted > l.missed {
		l.missed = unlisted
		l.failAll(errFellBehind)
	}
	if l.count.Load() == 0 {
		return
	}
	var contenders []*kvpb.Event
	var bytes int64
	for _, e := range events {
		if _, _, ok := lock.Contender(e.Kv.Key); ok {
			contenders, bytes = append(contenders, e), bytes+int64(lockEventBytes+e.Kv.DataBytes())
		}
	}
	if len(contenders) == 0 {
		return
	}
	if l.events.Add(bytes) > lockEventsBytesMax {
		l.events.Add(-bytes)
		l.failAll(errFellBehind)
		return
	}
	l.queue.Put(func() {
		l.events.Add(-bytes)
		for _, e := range contenders {
			l.waits.Event(e)
		}
	})
}

// Revoked makes all waiters retry, since they may have lost their permission.
func (l *Locks) Revoked() { l.failAll(errUsersChanged) }

// failAll ends all waits with an error that makes their clients retry.
func (l *Locks) failAll(err error) { l.queue.Put(func() { l.waits.Clear(err) }) }

// RoleChanged runs on the consensus goroutine.
func (l *Locks) RoleChanged(role replica.Role) { l.queue.Put(func() { l.waits.Lead(role) }) }

// Stop answers all waiters, because the node stops.
func (l *Locks) Stop(ctx context.Context) {
	ctx, done := context.WithCancel(ctx)
	l.RoleChanged(replica.Role{})
	l.queue.Put(done)
	<-ctx.Done()
}
