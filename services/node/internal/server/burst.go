package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// largeBytesMax bounds the large writes in progress. It is below writeBytesShare, so the pool of writes
	// admits them, and still has room for small ones.
	largeBytesMax = 16 << 20
	// burstWaitMax is how long a write waits in a burstQueue if nothing else bounds its time.
	burstWaitMax = 30 * time.Second
)

var (
	errBurstWait = api.Errorf(api.KindOverloaded, "the write has waited too long behind other large writes: try again later")
	errBurstTerm = api.Errorf(api.KindNoLeader, "the leader changed while the write waited behind other large writes: try again")
)

// burstQueue makes large writes wait for each other, where the pool of writes would refuse them. They
// wait unparsed, because a write in progress takes several times its size. Senders take turns.
//
// Invariant: while a write waits, all later writes of its source wait behind it, which keeps their order.
type burstQueue struct {
	memory    *fair.Pool   // of the writes that wait
	active    atomic.Int64 // the bytes of large writes in progress
	activeMax int64
	wake      wait.Signal

	mu sync.Mutex
	// waiting has the writes of each source in order. A write stays in it until it has been dispatched.
	waiting map[source][]waitingWrite
	// turns has each source in waiting once, except the one whose write is being dispatched.
	turns fair.Queue[source]
}

// source is a connection, or a user whose connections cannot be told apart.
type source struct{ from, connection string }

type waitingWrite struct {
	r      *request
	op     *wire.Operation
	sender fair.Sender
	term   uint64 // at its arrival
}

func newBurstQueue(share int64) *burstQueue {
	return &burstQueue{memory: fair.NewPool(share), activeMax: min(fair.UploadBytes(), largeBytesMax), wake: wait.NewSignal(), waiting: map[source][]waitingWrite{}}
}

// receive dispatches a request that has arrived, at once or in its turn.
func (s *Server) receive(op *wire.Operation, r *request) {
	queued, err := s.out.bursts.add(op, r)
	switch {
	case err != nil:
		r.Fail(err)
	case !queued:
		s.dispatch(op, r)
	}
}

// dispatchWaiting dispatches a write whose turn has come.
func (s *Server) dispatchWaiting(w waitingWrite) {
	r := w.r
	// A write with a message id, as the parts of a batch may have, must not outlast the memory of an earlier attempt.
	extends := w.op.Name != "batch-leader" && r.Msg.Header[api.HeaderMsgID] == nil && r.Msg.Header[api.HeaderTimeout] == nil
	if waited := min(time.Since(r.Began), burstWaitMax); extends {
		r.timeout, r.deadline = r.timeout+waited, r.deadline+int64(waited)
	}
	switch {
	case r.deadline <= s.Raft.Now():
		r.Fail(errBurstWait)
	case w.term != s.out.term(): // a later write may have reached another leader
		r.Fail(errBurstTerm)
	default:
		s.dispatch(w.op, r)
	}
}

// add queues a request if it must wait. Otherwise the caller dispatches it, or fails it with the error.
func (q *burstQueue) add(op *wire.Operation, r *request) (queued bool, err error) {
	if !op.Ordered || !r.large() && q.memory.Used() == 0 || r.reserved(op) {
		return false, nil
	}
	from := source{r.From, r.connection()}
	q.mu.Lock()
	defer q.mu.Unlock()
	earlier := q.waiting[from]
	if len(earlier) == 0 && (!r.large() || len(q.waiting) == 0 && q.active.Load() < q.activeMax) {
		q.begin(r)
		return false, nil
	}
	r.identify(r.From)
	if _, ok := q.memory.Take(r.sender, r.size()); !ok {
		return false, errShare("writes")
	}
	q.waiting[from] = append(earlier, waitingWrite{r, op, r.sender, r.out.term()})
	if len(earlier) == 0 {
		q.schedule(r.sender, from)
		q.wake.Notify()
	}
	return true, nil
}

// schedule gives a source its next turn. New connections share their memory, but not a turn: the last of n
// would wait for n rounds of all others, and its later writes behind it.
func (q *burstQueue) schedule(sender fair.Sender, from source) {
	q.turns.Push(fair.Named(sender.Name), from)
}

func (r *request) large() bool { return len(r.Msg.Data) > fair.LargeBytes }

// begin counts a large write as in progress, until end.
func (q *burstQueue) begin(r *request) {
	if r.large() {
		r.largeBytes = r.size()
		q.active.Add(r.largeBytes)
	}
}

func (q *burstQueue) end(r *request) {
	if r.largeBytes > 0 && q.active.Add(-r.largeBytes) < q.activeMax && q.memory.Used() > 0 {
		q.wake.Notify()
	}
}

// run dispatches the waiting writes until ctx ends.
func (q *burstQueue) run(ctx context.Context, dispatch func(waitingWrite)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
		q.advance(dispatch)
	}
}

// advance dispatches writes while there is room for them.
func (q *burstQueue) advance(dispatch func(waitingWrite)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.turns.Len() > 0 && q.active.Load() < q.activeMax {
		from := q.turns.Pop()
		w := q.waiting[from][0]
		size := w.r.size()
		q.begin(w.r)
		q.mu.Unlock()
		dispatch(w)
		q.mu.Lock()
		q.memory.Add(w.sender, -size)
		q.waiting[from][0] = waitingWrite{}
		if rest := q.waiting[from][1:]; len(rest) > 0 {
			q.waiting[from] = rest
			q.schedule(rest[0].sender, from)
		} else {
			delete(q.waiting, from)
		}
	}
}
