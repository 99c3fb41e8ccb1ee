package limits

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// largeBytesMax bounds the bytes of the large writes in progress. It is below writeBytesShare, so the pool of writes admits them
// all, and still has room for small writes.
const largeBytesMax = 16 << 20

// burstQueue makes large writes wait for each other, so that the pool of writes need not refuse them. The writes wait before they
// are parsed, because a write in progress takes several times its size in memory. Senders are served round-robin.
//
// Invariant: while a write waits, all later writes of its source wait behind it, which keeps their order.
type burstQueue struct {
	memory    *fair.Pool   // counts the bytes of the waiting writes
	active    atomic.Int64 // the bytes of large writes in progress
	activeMax int64
	wake      wait.Signal

	mu sync.Mutex
	// waiting has the queued writes of each source, in the order of their arrival. A write is removed only after it has been
	// dispatched.
	waiting map[WriteSource][]waitingWrite
	// turns is the round-robin order of the sources. It has one entry for each source in waiting, except for the source whose
	// write is being dispatched.
	turns fair.Queue[WriteSource]
}

// WriteSource is a connection, or a user whose connections cannot be told apart.
type WriteSource struct{ Principal, Connection string }

// Write is a write that may have to wait.
type Write struct {
	Request
	Source WriteSource
	// Identify returns the write's sender, and Dispatch resumes the handling of the write when it leaves the queue. Both are
	// called only if the write must wait.
	Identify func() fair.Sender
	Dispatch func()
}

type waitingWrite struct {
	Write
	ticket *Ticket
	sender fair.Sender // as identified when the write arrived
}

func newBurstQueue(share int64) *burstQueue {
	return &burstQueue{memory: fair.NewPool(share), activeMax: min(fair.UploadBytes(), largeBytesMax), wake: wait.NewSignal(), waiting: map[WriteSource][]waitingWrite{}}
}

// MayWait reports whether a request may have to wait in the queue of large writes, in which case the caller must call
// Ticket.Queue. It is false for most requests.
func (c *Admission) MayWait(r Request) bool {
	return r.Op.Ordered && (r.large() || c.bursts.memory.Used() > 0) && !r.Reserved()
}

// Queue queues a write if it must wait for large writes in progress. If queued is false, the caller must dispatch the write
// itself, or fail the write if err is not nil.
func (t *Ticket) Queue(w Write) (queued bool, err error) {
	q := t.control.bursts
	q.mu.Lock()
	defer q.mu.Unlock()
	earlier := q.waiting[w.Source]
	hasRoom := len(q.waiting) == 0 && q.active.Load() < q.activeMax
	if len(earlier) == 0 && (!w.large() || hasRoom) {
		q.begin(t, w.Request)
		return false, nil
	}
	t.SetSender(w.Identify())
	if _, ok := q.memory.Take(t.sender, w.Size()); !ok {
		return false, ErrShare("writes")
	}
	q.waiting[w.Source] = append(earlier, waitingWrite{w, t, t.sender})
	if len(earlier) == 0 {
		q.schedule(t.sender, w.Source)
		q.wake.Notify()
	}
	return true, nil
}

// schedule adds a source to the round-robin order in which waiting writes are dispatched. New connections share one allowance of
// memory, but each is scheduled separately. If they shared one place in the order, the last of n new connections would wait for n
// rounds of all other senders, and its later writes would wait too.
func (q *burstQueue) schedule(sender fair.Sender, from WriteSource) {
	q.turns.Push(fair.Named(sender.Name), from)
}

func (r Request) large() bool { return len(r.Body) > fair.LargeBytes }

// begin counts the bytes of a large write as in progress, until burstQueue.end is called.
func (q *burstQueue) begin(t *Ticket, r Request) {
	if r.large() {
		t.largeBytes = r.Size()
		q.active.Add(t.largeBytes)
	}
}

func (q *burstQueue) end(t *Ticket) {
	if t.largeBytes > 0 && q.active.Add(-t.largeBytes) < q.activeMax && q.memory.Used() > 0 {
		q.wake.Notify()
	}
}

// run dispatches the waiting writes until ctx ends.
func (q *burstQueue) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
		q.advance()
	}
}

// advance dispatches writes while there is room for them.
func (q *burstQueue) advance() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.turns.Len() > 0 && q.active.Load() < q.activeMax {
		from := q.turns.Pop()
		w := q.waiting[from][0]
		q.begin(w.ticket, w.Request)
		q.mu.Unlock()
		w.Dispatch()
		q.mu.Lock()
		q.memory.Add(w.sender, -w.Size())
		q.waiting[from][0] = waitingWrite{}
		if rest := q.waiting[from][1:]; len(rest) > 0 {
			q.waiting[from] = rest
			q.schedule(rest[0].sender, from)
		} else {
			delete(q.waiting, from)
		}
	}
}
