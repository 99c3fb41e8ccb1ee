// Package resend decides when a node sends its clients' requests to the leader, when it sends them again, and when it gives up.
// The leader may be the node itself. The package has no I/O and reads no clock: times are nanoseconds of one monotonic clock, and
// never 0.
//
// These are the rules:
//
//   - Every request gets one verdict. The success of any attempt counts. One without the request's results counts only once no
//     other attempt can bring them.
//   - A client is told that its request had no effect only if every attempt was refused.
//   - A request that a leader has deferred is sent again, until its time is over.
//   - An idempotent request is also sent again if it has no answer, and there is a new leader or a new connection to the leader.
//   - The acknowledged writes of a connection take effect in the order of their arrival. See stream.go.
//
// The rules rely on the leader: it must handle a connection's writes in the order in which they arrive, and may append a write to
// its log only in the term that the attempt names.
package resend

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
)

const (
	// Grace is how long an answer may still be on its way after its sender has failed.
	Grace = 250 * time.Millisecond
	// RetryPause is how long a deferred request waits before it goes to the same leader again.
	RetryPause = 50 * time.Millisecond
)

// Call is a client's request that has no verdict yet. The exported fields must be set before Queue.Add.
type Call[T any] struct {
	Request T
	// Source is set for a write that keeps its order, and Bytes is what that write takes of the send window.
	Source *Source
	Bytes  int64
	// Timeout is how long the request may wait for a leader, and be sent again. LeaderWait is the part of it for which no leader
	// may be known, or the leader may defer the request.
	Timeout, LeaderWait time.Duration
	// QueueWait is how long the request may wait behind earlier writes that make progress, before Timeout begins.
	QueueWait time.Duration
	// Idempotent says that the request takes effect once however often it is sent. If it does not, MayAddID says that a message id
	// can make it so. An id has a cost, so it is added only for an attempt at another node, whose answer may get lost.
	Idempotent, MayAddID bool
	// Waits says that the request may hold a place in the queue of a lock, which its client cannot find again. Once a leader may have
	// accepted it, only Timeout ends it.
	Waits bool

	stream   *stream[T]
	number   uint64   // rises with the order of arrival
	began    int64    // when it arrived; from its first attempt on, when its Timeout began
	queued   int64    // when it last entered stream.waiting
	deferred int64    // when the leader of the current term first deferred it, or 0
	attempts []uint64 // the ids of its attempts
	latest   uint64   // the attempt whose answer it awaits; 0 while it is in stream.waiting
	open     int      // counts the attempts that may have taken effect
	inWindow bool     // it counts in stream.inFlight
	released bool     // later writes no longer wait for it, so it gets no further attempt
	checked  bool     // its revision must be compared with those of its neighbours: see stream.acknowledge
	omitted  bool     // an attempt has had the outcome Omitted
	done     bool
}

// start returns the time from which the call's Timeout counts.
func (c *Call[T]) start() int64 {
	if c.attempts != nil {
		return c.began
	}
	return max(c.began, min(c.stream.progressed, c.began+int64(c.QueueWait)))
}

func (c *Call[T]) deadline() int64 { return c.start() + int64(c.Timeout) }

func byNumber[T any](a, b *Call[T]) int { return cmp.Compare(a.number, b.number) }

// Attempt is one transmission of a call. Ids rise by one with each attempt.
type Attempt[T any] struct {
	*Call[T]
	ID uint64
	// Waited is how much of the call's Timeout has passed.
	Waited time.Duration
	// AddID says that the request must get a message id, which all of its later attempts keep.
	AddID bool
	// Repeat says that an earlier attempt may have taken effect.
	Repeat bool
}

// transmission is an attempt that has no answer yet.
type transmission[T any] struct {
	call *Call[T]
	to   string
	term uint64
	sent int64
	lost int64 // when the connection that carried it was found closed, or 0
}

// Queue has the unanswered calls of one node. It is not safe for concurrent use.
type Queue[T any] struct {
	self   string
	timing timing.Scale

	leader  string // empty if there is none
	term    uint64 // of the last leader
	elected int64  // when that term's leader became known
	vacant  int64  // when the leader last became unknown

	streams map[Source]*stream[T] // of the sources that have calls
	backlog []*stream[T]          // the streams that have waiting calls
	bytes   int64                 // the sum of stream.bytes
	sent    map[uint64]transmission[T]
	down    map[string]int64 // since when the receivers of unanswered attempts have been unreachable

	calls, attempts uint64 // the last number of each
}

// New returns an empty queue of the node with the name self, which knows no leader.
func New[T any](self string, scale timing.Scale) *Queue[T] {
	return &Queue[T]{self: self, timing: scale, streams: map[Source]*stream[T]{}, sent: map[uint64]transmission[T]{}}
}

// Leader returns the leader that was last passed to Follow, and the term of the last leader that was known.
func (q *Queue[T]) Leader() (name string, term uint64) { return q.leader, q.term }

// Backlogged reports whether calls wait to be sent.
func (q *Queue[T]) Backlogged() bool { return len(q.backlog) > 0 }

// InFlight returns the number of unanswered attempts.
func (q *Queue[T]) InFlight() int { return len(q.sent) }

// Awaiting returns the call of an unanswered attempt, or nil.
func (q *Queue[T]) Awaiting(id uint64) *Call[T] { return q.sent[id].call }

// Follow sets the leader and its term. leader is empty if there is none. It reports whether that is a change.
func (q *Queue[T]) Follow(now int64, leader string, term uint64) bool {
	changed := leader != q.leader
	if q.leader = leader; leader == "" && changed {
		q.vacant = now
	}
	if leader == "" || term == q.term {
		return changed
	}
	q.term, q.elected = term, now
	for id, t := range q.sent {
		c := t.call
		if c.latest != id {
			continue
		}
		c.deferred = 0
		c.stream.interrupt(c)
		if c.Idempotent && !q.repeat(now, c) {
			q.release(c)
		}
	}
	for _, s := range q.backlog {
		s.retryAt = 0
		for _, c := range s.waiting {
			c.deferred = 0
		}
	}
	q.sortBacklog()
	return true
}

// Add queues a call that has just arrived.
func (q *Queue[T]) Add(now int64, c *Call[T]) {
	q.calls++
	c.number, c.began, c.stream = q.calls, now, q.streamOf(c.Source)
	c.stream.calls++
	q.enqueue(now, c)
}

// Send returns the attempts to make now, in their order. They go to the leader that Leader returns, and must name its term.
func (q *Queue[T]) Send(now int64) (attempts []Attempt[T]) {
	if q.leader == "" {
		return nil
	}
	q.backlog = slices.DeleteFunc(q.backlog, func(s *stream[T]) bool {
		for c := q.next(now, s); c != nil; c = q.next(now, s) {
			attempts = append(attempts, Attempt[T]{Call: c})
		}
		s.backlogged = len(s.waiting) > 0
		return !s.backlogged
	})
	slices.SortFunc(attempts, func(a, b Attempt[T]) int { return byNumber(a.Call, b.Call) })
	for i := range attempts {
		q.attempts++
		a, c := &attempts[i], attempts[i].Call
		c.began = c.start()
		a.ID, a.Waited, a.AddID = q.attempts, time.Duration(now-c.began), !c.Idempotent && c.MayAddID && q.leader != q.self
		c.latest, c.attempts, c.Idempotent = a.ID, append(c.attempts, a.ID), c.Idempotent || a.AddID
		a.Repeat = c.open > 0
		c.open++
		q.sent[a.ID] = transmission[T]{call: c, to: q.leader, term: q.term, sent: now}
	}
	return attempts
}

// Unanswered returns the calls that have no verdict, in their order.
func (q *Queue[T]) Unanswered() (calls []*Call[T]) {
	for id, t := range q.sent {
		if t.call.latest == id {
			calls = append(calls, t.call)
		}
	}
	for _, s := range q.backlog {
		calls = append(calls, s.waiting...)
	}
	calls = slices.DeleteFunc(calls, func(c *Call[T]) bool { return c.done })
	slices.SortFunc(calls, byNumber)
	return calls
}

// SendAgain queues another attempt of a call that awaits an answer, if that is safe. The earlier answer still counts.
func (q *Queue[T]) SendAgain(now int64, c *Call[T]) {
	if c.latest != 0 && c.Idempotent {
		q.repeat(now, c)
	}
}

// Abandon ends a call that keeps no order, without a verdict. The caller answers its client.
func (q *Queue[T]) Abandon(c *Call[T]) { q.end(c) }

// end forgets a call that has its verdict. It may stay in stream.waiting until that is next read.
func (q *Queue[T]) end(c *Call[T]) {
	c.done = true
	for _, id := range c.attempts {
		delete(q.sent, id)
	}
	q.leave(c)
}
