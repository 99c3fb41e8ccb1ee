package server

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/failpoint"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// lockWaiters serves the requests that wait on the leader: contenders, which wait for a lock or an election, and observers,
// which wait for a change of its holder.
//
// A contender's place in the queue of a lock is a key in the replicated state. Only the waiting request is kept here, in memory.
// That request can no longer be trusted when the leadership ends, when users may have lost permissions, or when events have been
// missed. It then fails with a retryable error, and a retry with the same message id keeps the contender's place.
//
// [lockWaiters.Serve] takes a request through three steps:
//
//  1. A contender proposes the commands of its lock.Claim, which add it to the queue. An observer skips this step.
//  2. The request waits in lock.Waits, which has the rules, until an applied event decides the wait or its time is over.
//  3. A quorum round confirms that this node is still the leader in the same term. The request is then authorized again, and
//     answered from the confirmed state.
//
// The goroutine of [lockWaiters.Run] owns lock.Waits. The consensus goroutine, the applier and the timers only append functions to that
// goroutine's queue. So they never block, and a waiting request sees every event that is applied after the request was queued.

const (
	// lockEventsBytesMax bounds the memory of the events on lock keys that are queued for lockWaiters.Run. Each event counts as
	// lockEventBytes plus the size of its data.
	lockEventsBytesMax = 32 << 20
	lockEventBytes     = 256
)

var (
	errFellBehind   = api.Errorf(api.KindOverloaded, "this node has fallen behind with lock notifications: retry with the same %s", api.HeaderMsgID)
	errUsersChanged = api.Errorf(api.KindUnavailable, "users or roles changed while the request was waiting: retry with the same %s to keep your place in the queue", api.HeaderMsgID)
)

// LockRaft is the part of raftnode.Node that waiters use.
type LockRaft interface {
	State() *mvcc.Published
	Role() replica.Role
	Now() int64
	Deadline() int64
	Propose(replica.Proposal)
	Do(func(*member.Member))
}

// lockWaiters has the waiting requests of one node. Its methods do not block, except for Run and Stop.
type lockWaiters struct {
	log   *slog.Logger
	fail  func(error) // stops the node
	raft  LockRaft
	queue *wait.Queue[func()]
	waits *lock.Waits
	// count is the number of waiting requests, including those that Run has not yet taken from queue. events is the size of the
	// queued events, in bytes.
	count, events atomic.Int64
	missed        int64 // the highest value of unlisted that Applied has seen; owned by the applier
}

// newLockWaiters returns an empty lockWaiters. Waits advance only while Run is running. fail stops the node after a storage error.
func newLockWaiters(raft LockRaft, log *slog.Logger, fail func(error)) *lockWaiters {
	return &lockWaiters{log: log, fail: fail, raft: raft, queue: wait.NewQueue[func()](), waits: lock.NewWaits()}
}

// Run calls the queued functions in order, and then answers the waiting requests whose outcome those functions have decided. It
// returns when ctx ends.
func (l *lockWaiters) Run(ctx context.Context) {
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

// begin starts the wait of a request. It checks the permissions again, because Revoked may have been called since the request was
// authorized, and that call did not see this wait.
func (l *lockWaiters) begin(w *lockWaiter) {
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

// perform carries out the actions that lock.Waits has returned. It starts timers, and answers the waits that have failed. It
// passes the waits that have ended to the consensus goroutine, where a quorum confirms the leadership before they are answered.
func (l *lockWaiters) perform(e lock.Effects) {
	for _, w := range e.Begun {
		w.Tag.(*lockWaiter).timer = time.AfterFunc(time.Duration(w.Until-l.raft.Now()), func() {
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
		f.Tag.(*lockWaiter).Fail(f.Err)
	}
}

func (l *lockWaiters) ended(w *lock.Wait) {
	l.count.Add(-1)
	if t := w.Tag.(*lockWaiter).timer; t != nil {
		t.Stop()
	}
}

// Waiting returns the number of requests that wait.
func (l *lockWaiters) Waiting() int64 { return l.count.Load() }

// Applied passes the events of applied entries to the waiting requests, if there are any. It runs on the applier. unlisted is the
// last revision that deleted keys of lock contenders in a delete that was too large to list its events. All waiting requests must
// retry after such a revision, and also if too many events are queued.
func (l *lockWaiters) Applied(events []*kvpb.Event, unlisted int64) {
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
		if lock.Concerns(e) {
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
func (l *lockWaiters) Revoked() { l.failAll(errUsersChanged) }

// failAll ends all waits with an error that makes their clients retry.
func (l *lockWaiters) failAll(err error) { l.queue.Put(func() { l.waits.Clear(err) }) }

// RoleChanged is called with the node's new role, on the consensus goroutine. If the node's leadership has ended, the waiting
// requests fail.
func (l *lockWaiters) RoleChanged(role replica.Role) { l.queue.Put(func() { l.waits.Lead(role) }) }

// Stop makes all waiters retry at the next leader, because this node is stopping. It returns when Run has taken that change, or
// when ctx ends.
func (l *lockWaiters) Stop(ctx context.Context) {
	ctx, done := context.WithCancel(ctx)
	l.RoleChanged(replica.Role{})
	l.queue.Put(done)
	<-ctx.Done()
}
