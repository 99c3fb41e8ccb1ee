package server

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/wire"
)

// waitingRequest is the client's request that a waiter answers.
type waitingRequest interface {
	raftnode.Scheduled
	// Precheck authorizes the request by users and roles alone. Permitted also checks the keys of its lease.
	Precheck(*auth.View) error
	Permitted(*mvcc.Published) error
	// Proposal returns a proposal with the request's stamp, sender and priority.
	Proposal(entry []byte, deadline int64, tag any) replica.Proposal
	// HasAddedID reports whether a relay has chosen the request's message id, so that the client cannot repeat it.
	HasAddedID() bool
	// Reply sends the answer, or the error unless that is nil.
	Reply(wire.Answer, error)
}

// lockWaiter is one request that waits for a lock (a contender) or for a change of its holder (an observer). It is stored as the Tag
// of its proposals, of its lock.Wait and of the read that answers it, so the LockRaft node calls its methods Done, Run and Fail.
type lockWaiter struct {
	waitingRequest
	parsed   *wire.Request // parsed.Claim is nil for an observer
	locks    *lockWaiters
	term     uint64
	deadline int64       // when the request's proposals must be committed
	until    int64       // when the wait ends
	wait     *lock.Wait  // nil until the wait begins
	timer    *time.Timer // ends the wait
}

// Serve queues a contender for a lock or a leadership, or lets an observer wait until the holder or its value changes. It
// runs on the consensus goroutine of a leader that has authorized the request. The contender's commands must be
// committed by deadline, and the wait ends at until. Both are times of LockRaft.Now.
func (l *lockWaiters) Serve(r waitingRequest, parsed *wire.Request, deadline, until int64) {
	w := &lockWaiter{waitingRequest: r, parsed: parsed, locks: l, term: l.raft.Role().Term, deadline: deadline, until: until}
	if ask, observes := parsed.Ask.(*kvpb.LeaderRequest); observes {
		w.wait = &lock.Wait{Name: ask.Name, Fence: ask.After, Term: w.term, Until: until, Tag: w}
		l.begin(w)
		return
	}
	w.next()
}

// next proposes the next command that is needed to put the contender into the lock's queue (see lock.Claim). Once the contender
// is in the queue, next begins its wait.
func (w *lockWaiter) next() {
	if entry := w.parsed.Claim.Command(); entry != nil {
		w.locks.raft.Propose(w.Proposal(entry, w.deadline, w))
		return
	}
	w.wait = w.parsed.Claim.Wait(w.term, w.until, w)
	w.locks.begin(w)
}

// Done implements raftnode.Proposer.
func (w *lockWaiter) Done(res mvcc.Result) {
	err := w.parsed.Claim.Applied(res)
	if res.Err != nil && res.Err.Message == mvcc.ErrFloorExpired.Message && w.HasAddedID() && w.parsed.Claim.Resume(w.locks.raft.State()) {
		err = nil
	}
	if err != nil {
		w.Fail(err)
		return
	}
	w.next()
}

// Run implements raftnode.Reader. It answers once the wait is over.
func (w *lockWaiter) Run(p *mvcc.Published) { w.Reply(w.outcome(p)) }

func (w *lockWaiter) outcome(p *mvcc.Published) (wire.Answer, error) {
	if err := w.Permitted(p); err != nil { // permissions may have changed during the wait
		return wire.Answer{}, err
	}
	if w.parsed.Claim == nil {
		resp, err := lock.Leader(p, w.wait.Name)
		if err != nil {
			return wire.Answer{}, err
		}
		return w.parsed.Answer(resp, resp.Revision)
	}
	resp, again, err := w.parsed.Claim.Answer(p, w.wait.First)
	if err != nil {
		return wire.Answer{}, err
	}
	a, err := w.parsed.Answer(resp, resp.Revision)
	if again && err == nil {
		a.Header[api.HeaderDuplicate] = []string{"true"}
	}
	return a, err
}

// Fail implements raftnode.Proposer and raftnode.Reader.
func (w *lockWaiter) Fail(err error) { w.Reply(wire.Answer{}, err) }

// Reply answers the request. If the leader changed after the wait had begun, the error tells the client, or its relay, that it keeps
// its place in the lock's queue. A relay that has added the message id gets that error for every interruption, because only the relay
// can repeat the request.
func (w *lockWaiter) Reply(a wire.Answer, err error) {
	if kind := api.KindOf(err); err != nil && w.wait != nil && (kind == api.KindNoLeader || (kind.Retryable() && w.HasAddedID())) {
		err = lock.ErrMoved()
	}
	w.waitingRequest.Reply(a, err)
}
