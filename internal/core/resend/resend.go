// Package resend decides when a node sends its clients' requests to the leader, when it sends them again, and when it gives up.
// It has no I/O and reads no clock: times are nanoseconds of one monotonic clock, and never 0.
//
// These are the rules:
//
//   - Requests are sent in the order of their arrival, and at most once to the leader of each term. So nothing is reordered while
//     the leader stays.
//   - A request that may be repeated goes to the leader of every new term, until it is answered or its time is over. Any other
//     request is sent once.
//   - Every request gets one verdict. The success of any attempt counts. One without the request's results counts only once no
//     other attempt can bring them.
//   - A client is told that its request had no effect only if every attempt was refused.
package resend

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
)

// Grace is how long the answer of a failed leader may still be on its way, once another leader is elected.
const Grace = 250 * time.Millisecond

// Call is a client's request that has no verdict yet.
type Call[T any] struct {
	Request T
	// RepeatUntil is the time until which the request may wait for a leader, and be sent to further ones. It is 0 for a request
	// that must not be repeated.
	RepeatUntil int64

	number   uint64
	since    int64    // when it began to wait in Queue.unsent or Queue.refused
	attempts []uint64 // the ids of its attempts
	latest   uint64   // the attempt whose answer it awaits; 0 while it is in Queue.unsent or Queue.refused
	open     int      // counts the attempts that may have taken effect
	omitted  bool     // an attempt has had the outcome Omitted
	done     bool
}

// Attempt is one transmission of a call. Ids rise by one with each attempt.
type Attempt[T any] struct {
	ID uint64
	*Call[T]
}

// transmission is an attempt that has no answer yet.
type transmission[T any] struct {
	call *Call[T]
	to   string
	term uint64
	sent int64
	lost int64 // when the connection that carried it was found closed, or 0
}

// Outcome classifies the answer to an attempt.
type Outcome uint8

// The outcomes of an attempt.
const (
	// Succeeded: the request was carried out.
	Succeeded Outcome = iota
	// Omitted: another attempt has carried out the request, and only the answer to that one has the results.
	Omitted
	// Failed: the store has judged the request, so the error also holds for earlier attempts.
	Failed
	// Refused: this attempt had no effect. That says nothing about earlier ones.
	Refused
	// Uncertain: this attempt may have taken effect.
	Uncertain
	// NotLeader: this attempt had no effect, and the next leader may accept the request.
	NotLeader
	// Interrupted: the leadership ended while the request waited, and the next leader can continue the wait.
	Interrupted
)

// Verdict says what a client is told.
type Verdict uint8

// The verdicts on a call.
const (
	// Pending: nothing yet, or nothing more.
	Pending Verdict = iota
	// Answer: the answer that has just arrived.
	Answer
	// WithoutResults: the answer that had the outcome Omitted.
	WithoutResults
	// NoLeader: no leader has accepted the request, and it had no effect.
	NoLeader
	// Unknown: the request may have taken effect.
	Unknown
)

// Ended is a call that gets no further answer from a leader.
type Ended[T any] struct {
	*Call[T]
	Verdict Verdict
}

// Queue has the unanswered calls of one node. It is not safe for concurrent use.
type Queue[T any] struct {
	self   string
	timing timing.Scale

	leader  string // empty if there is none
	term    uint64 // of the last leader
	elected int64  // when that term's leader became known

	unsent  []*Call[T] // in the order of their arrival
	refused []*Call[T] // they wait for the next term
	sent    map[uint64]transmission[T]
	down    map[string]int64 // since when the receivers of unanswered attempts have been unreachable

	calls, attempts uint64 // the last number of each
}

// New returns an empty queue of the node with the name self, which knows no leader.
func New[T any](self string, scale timing.Scale) *Queue[T] {
	return &Queue[T]{self: self, timing: scale, sent: map[uint64]transmission[T]{}}
}

// Leader returns the name that was last passed to Follow.
func (q *Queue[T]) Leader() string { return q.leader }

// Unsent returns the number of calls that wait to be sent.
func (q *Queue[T]) Unsent() int { return len(q.unsent) }

// InFlight returns the number of unanswered attempts.
func (q *Queue[T]) InFlight() int { return len(q.sent) }

// Follow sets the leader and its term. leader is empty if there is none. It reports whether that is a change.
func (q *Queue[T]) Follow(now int64, leader string, term uint64) bool {
	changed := leader != q.leader
	q.leader = leader
	if leader == "" || term == q.term {
		return changed
	}
	q.term, q.elected = term, now
	q.unsent, q.refused = append(q.unsent, q.refused...), nil
	for id, t := range q.sent {
		if c := t.call; c.latest == id && now < c.RepeatUntil {
			c.latest, c.since = 0, now
			q.unsent = append(q.unsent, c)
		}
	}
	slices.SortFunc(q.unsent, func(a, b *Call[T]) int { return cmp.Compare(a.number, b.number) })
	return true
}

// Add queues a call that has just arrived.
func (q *Queue[T]) Add(now int64, c *Call[T]) {
	q.calls++
	c.number, c.since = q.calls, now
	q.unsent = append(q.unsent, c)
}

// Send returns the attempts to make now, in their order, and their receiver. While there is no leader, the calls that may be
// repeated wait, and this node gets the others.
func (q *Queue[T]) Send(now int64) (to string, attempts []Attempt[T]) {
	to = cmp.Or(q.leader, q.self)
	attempts = make([]Attempt[T], 0, len(q.unsent))
	q.unsent = slices.DeleteFunc(q.unsent, func(c *Call[T]) bool {
		if q.holds(now, c) {
			return false
		}
		if !c.done {
			q.attempts++
			c.latest, c.attempts = q.attempts, append(c.attempts, q.attempts)
			c.open++
			q.sent[c.latest] = transmission[T]{call: c, to: to, term: q.term, sent: now}
			attempts = append(attempts, Attempt[T]{c.latest, c})
		}
		return true
	})
	return to, attempts
}

// holds reports whether a call in Queue.unsent cannot be sent: it waits for a leader, or it is too late for another attempt.
func (q *Queue[T]) holds(now int64, c *Call[T]) bool {
	return c.RepeatUntil != 0 && (q.leader == "" || (c.attempts != nil && now >= c.RepeatUntil))
}

// Awaiting returns the call of an unanswered attempt, or nil.
func (q *Queue[T]) Awaiting(id uint64) *Call[T] { return q.sent[id].call }

// Answered takes the answer to an attempt, and returns its call unless the verdict is Pending. It ignores an attempt that it does
// not know, or whose call has a verdict.
func (q *Queue[T]) Answered(now int64, id uint64, outcome Outcome) (*Call[T], Verdict) {
	t, found := q.sent[id]
	if !found {
		return nil, Pending
	}
	delete(q.sent, id)
	c := t.call
	if outcome == Refused || outcome == NotLeader {
		c.open--
	}
	verdict := Answer
	switch {
	case outcome == Succeeded:
	case outcome == Omitted || c.omitted:
		c.omitted, verdict = true, WithoutResults
		if other := slices.IndexFunc(c.attempts, func(id uint64) bool { return q.Awaiting(id) != nil }); other >= 0 {
			if c.latest == id {
				c.latest = c.attempts[other]
			}
			return nil, Pending
		}
	case c.latest != id:
		return nil, Pending
	case (outcome == NotLeader || outcome == Interrupted) && now < c.RepeatUntil:
		c.latest, c.since = 0, now
		q.refused = append(q.refused, c)
		return nil, Pending
	case outcome == Failed:
	case outcome == Refused || outcome == NotLeader:
		if c.open > 0 {
			verdict = Unknown
		}
	case c.open > 1: // the error may describe this attempt more precisely than holds for all of them
		verdict = Unknown
	}
	q.end(c)
	return c, verdict
}

// Disconnected records that a connection to a node has closed, which may have lost the attempts at that node, or their answers.
func (q *Queue[T]) Disconnected(now int64, node string) {
	for id, t := range q.sent {
		if t.to == node && t.lost == 0 {
			t.lost = now
			q.sent[id] = t
		}
	}
}

// Expire ends the calls that have waited too long for a leader, or for an answer that can no longer come. reachable reports
// whether another node responds. While soon is true, further calls may expire within Grace.
func (q *Queue[T]) Expire(now int64, reachable func(node string) bool) (ended []Ended[T], soon bool) {
	wasDown := q.down
	q.down = map[string]int64{q.self: 0}
	downSince := func(node string) int64 {
		if _, asked := q.down[node]; !asked {
			if q.down[node] = 0; !reachable(node) {
				q.down[node] = cmp.Or(wasDown[node], now)
			}
		}
		return q.down[node]
	}
	expires := func(c *Call[T], at int64) bool {
		if !c.done && now >= at {
			q.end(c)
			ended = append(ended, Ended[T]{c, c.verdictAtExpiry()})
		}
		return c.done
	}
	wait := int64(q.timing.LeaderWait())
	q.unsent = slices.DeleteFunc(q.unsent, func(c *Call[T]) bool {
		return q.holds(now, c) && expires(c, min(c.since+wait, c.RepeatUntil))
	})
	if q.leader != "" && downSince(q.leader) == 0 { // there will be no election
		wait = int64(Grace)
	}
	q.refused = slices.DeleteFunc(q.refused, func(c *Call[T]) bool { return expires(c, min(c.since+wait, c.RepeatUntil)) })
	for id, t := range q.sent {
		if t.call.latest == id {
			failed := cmp.Or(t.lost, downSince(t.to))
			soon = soon || failed != 0 || t.term != q.term || q.leader == ""
			expires(t.call, q.givenUp(t, failed))
		}
	}
	return ended, soon || len(q.refused) > 0 || q.leader == ""
}

func (c *Call[T]) verdictAtExpiry() Verdict {
	switch {
	case c.omitted:
		return WithoutResults
	case c.open > 0:
		return Unknown
	}
	return NoLeader
}

// givenUp returns the time at which a call ends if its latest attempt has no answer. failed is the time since which the receiver
// has been unable to answer, or 0. A receiver that is running answers by itself, even if it has handed over its leadership.
func (q *Queue[T]) givenUp(t transmission[T], failed int64) int64 {
	switch {
	case failed == 0:
		return t.sent + int64(api.MaxWaitMillis*time.Millisecond+2*q.timing.Request())
	case t.term != q.term:
		return max(failed, q.elected) + int64(Grace)
	}
	return max(failed, t.sent) + int64(q.timing.LeaderWait())
}

// end forgets a call that has its verdict. It may stay in Queue.unsent or Queue.refused until those are next read.
func (q *Queue[T]) end(c *Call[T]) {
	c.done = true
	for _, id := range c.attempts {
		delete(q.sent, id)
	}
}
