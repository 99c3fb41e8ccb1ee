package server

import (
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/lock"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/services/node/wire"
)

// waiter is a request for a lock or a leadership, or one that observes the holder. It is
// the tag of its proposals, of its wait and of the read that answers it.
type waiter struct {
	*request
	locks *locks
	term  uint64
	until int64       // when the wait ends
	claim *lock.Claim // nil for an observer
	wait  *lock.Wait  // nil until it waits
	timer *time.Timer // ends the wait
}

// waitEnd is when the wait of a request ends.
func (r leading) waitEnd(scale timing.Scale) int64 { return r.deadline - int64(scale.Request()) }

// contend queues a request for a lock or a leadership.
func contend(r leading) {
	w := &waiter{request: r.request, locks: r.server.locks, until: r.waitEnd(r.server.Timing), term: r.server.Raft.Role().Term, claim: r.Parsed.Claim}
	w.next()
}

// next proposes the claim's next command, or starts waiting.
func (w *waiter) next() {
	if data := w.claim.Command(); data != nil {
		deadline := w.deadline - int64(w.Parsed.Wait())
		w.locks.raft.Propose(w.proposal(data, deadline, w))
		return
	}
	w.wait = w.claim.Wait(w.term, w.until, w)
	w.locks.begin(w)
}

// Done implements raftnode.Proposer.
func (w *waiter) Done(res mvcc.Result) {
	if err := w.claim.Applied(res); err != nil {
		w.Fail(err)
		return
	}
	w.next()
}

// observe waits until the holder of a name, or its value, changes.
func observe(r leading) {
	ask := r.Parsed.Ask.(*kvpb.LeaderRequest)
	w := &waiter{request: r.request, locks: r.server.locks, until: r.waitEnd(r.server.Timing)}
	known := lock.Waiter{Name: ask.Name, Fence: ask.After}
	w.wait = &lock.Wait{Waiter: known, Term: r.server.Raft.Role().Term, Until: w.until, Tag: w}
	w.locks.begin(w)
}

// Run implements raftnode.Reader. It answers once the wait is over.
func (w *waiter) Run(p *mvcc.Published) {
	err := w.Permitted(p) // rights may have changed during the wait
	var a wire.Answer
	if err == nil {
		a, err = w.outcome(p)
	}
	if err != nil {
		w.Fail(err)
		return
	}
	w.reply(a)
}

func (w *waiter) outcome(p *mvcc.Published) (wire.Answer, error) {
	if w.claim == nil {
		resp, err := lock.Leader(p, w.wait.Name)
		if err != nil {
			return wire.Answer{}, err
		}
		return w.Parsed.Answer(resp, resp.Revision)
	}
	resp, again, err := w.claim.Answer(p, w.wait.First)
	if err != nil {
		return wire.Answer{}, err
	}
	a, err := w.Parsed.Answer(resp, resp.Revision)
	if again && err == nil {
		a.Header[api.HeaderDuplicate] = []string{"true"}
	}
	return a, err
}

// Fail tells a request that was already waiting when the leader changed that it keeps its place.
func (w *waiter) Fail(err error) {
	if w.wait != nil && api.KindOf(err) == api.KindNoLeader {
		err = lock.ErrMoved()
	}
	w.request.Fail(err)
}
