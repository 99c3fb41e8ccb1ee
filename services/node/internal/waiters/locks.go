// Package waiters serves the requests that wait on the leader: contenders, which wait for a lock or an election, and observers,
// which wait for a change of its holder.
//
// A contender's place in the queue of a lock is a key in the replicated state. Only the waiting itself is kept here, in memory.
// So whenever a wait can no longer be trusted, the request fails with a retryable error, and a retry with the same message id
// keeps its place. That happens when the leadership ends, when users may have lost permissions, and when events have been missed.
//
// [Locks.Serve] takes a request through three steps:
//
//  1. A contender proposes the commands of its lock.Claim, which add it to the queue. An observer skips this step.
//  2. The request waits in lock.Waits, which has the rules, until an applied event decides the wait or its time is over.
//  3. A quorum round confirms that this node is still the leader in the same term. The request is then authorized again, and
//     answered from the confirmed state.
//
// The goroutine of [Locks.Run] owns lock.Waits. The consensus goroutine, the applier and the timers only append functions to its
// queue, so they never block, and a wait sees every event that is applied after it was queued.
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
	// lockEventsBytesMax bounds the memory of the contenders' events that are queued for Run. Each event counts as lockEventBytes
	// plus the size of its data.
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

// Locks has the waiting requests of one node. Its methods do not block, except for Run and Stop.
type Locks struct {
	log   *slog.Logger
	fail  func(error) // stops the node
	raft  Raft
	queue *wait.Queue[func()]
	waits *lock.Waits
	// count is the number of waits, including those that are still in queue. events is the size of the queued events, in bytes.
	count, events atomic.Int64
	missed        int64 // the highest value of unlisted that Applied has seen; owned by the applier
}

// New returns an empty Locks. Waits advance only while Run is running. fail stops the node after a storage error.
func New(raft Raft, log *slog.Logger, fail func(error)) *Locks {
	return &Locks{log: log, fail: fail, raft: raft, queue: wait.NewQueue[func()](), waits: lock.NewWaits()}
}

// Run calls the queued functions in order, and then ends the waits that they have decided. It returns when ctx ends.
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

// begin starts the wait of a request. It checks the permissions again, because a call of Revoked since the request was authorized
// has not seen this wait.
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

// perform carries out the effects of lock.Waits: it starts timers, passes the waits that have ended to the consensus goroutine
// for their quorum round, and answers the waits that have failed.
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
// revision that deleted contenders, but too many keys to list their events. All waiters must retry after such a revision, and
// also if too many events are queued.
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

// RoleChanged takes the node's new role. The waits of a leadership that has ended fail. It runs on the consensus goroutine.
func (l *Locks) RoleChanged(role replica.Role) { l.queue.Put(func() { l.waits.Lead(role) }) }

// Stop makes all waiters retry at the next leader, because this node is stopping. It returns when Run has taken that change, or
// when ctx ends.
func (l *Locks) Stop(ctx context.Context) {
	ctx, done := context.WithCancel(ctx)
	l.RoleChanged(replica.Role{})
	l.queue.Put(done)
	<-ctx.Done()
}
