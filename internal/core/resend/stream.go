package resend

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mutant"
)

// The send window bounds the writes that are at the leader, so that the leader need not refuse those of a client that pipelines.
// It can admit the windows of four nodes at once. A stream with nothing in flight may always send one write.
const (
	streamWindow = 6 << 20
	totalWindow  = 8 << 20
)

// Source identifies the connection whose writes keep their order. It stands for all connections of a user if the node cannot tell
// them apart.
type Source struct {
	Principal, Connection string
	// Service separates the connections of a service in the node's process from those of the bus.
	Service bool
}

// stream has the calls of one Source. A call without a Source has a stream of its own.
//
// The leader appends a stream's writes in their order, and Raft commits a prefix of what a leader has appended. So only a repeat
// can change their order, and these rules prevent that:
//
//   - After a write was deferred, or the leader or the connection to it has changed, nothing is sent while attempts are in flight.
//     Any of them may yet be deferred, and must then go first. An attempt whose answer is overdue is released instead.
//   - A write is not repeated once a later one may have taken effect. It fails.
//
// For example, the writes 1 to 3 are in flight, and 4 waits. The leader applies 1, hands over, and defers 2 and 3. The next
// leader then gets 2, 3 and 4. If the leader had deferred 2 and applied 3, then 2 would fail.
//
// One case remains: the leader refuses 2, applies 3, and fails before it answers either. Both are repeated, and 2 takes effect
// after 3. Their revisions show that, so only the first to be answered is acknowledged. The other's outcome is reported as unknown.
type stream[T any] struct {
	number     uint64     // of its first call
	calls      int        // counts the calls that have no verdict
	waiting    []*Call[T] // the calls that need an attempt; in their order unless draining is set
	backlogged bool       // the stream is in Queue.backlog
	inFlight   int
	bytes      int64 // of the calls in flight
	draining   bool  // nothing is sent until inFlight is 0
	retryAt    int64 // nor before this time
	progressed int64 // when the leader last accepted one of its calls
	// passed is the highest number of a call that has taken effect or may have. No call with a lower number is sent again.
	passed uint64

	checked      int               // counts the calls with Call.checked that have no verdict
	acknowledged []acknowledgement // of the calls with Call.checked, by number
}

type acknowledgement struct {
	number   uint64
	revision int64
}

func (q *Queue[T]) streamOf(source *Source) *stream[T] {
	if source == nil {
		return &stream[T]{number: q.calls}
	}
	s := q.streams[*source]
	if s == nil {
		s = &stream[T]{number: q.calls}
		q.streams[*source] = s
	}
	return s
}

func (q *Queue[T]) enqueue(now int64, c *Call[T]) {
	s := c.stream
	c.latest, c.queued, s.waiting = 0, now, append(s.waiting, c)
	if !s.backlogged {
		s.backlogged, q.backlog = true, append(q.backlog, s)
	}
}

// sortBacklog undoes the random order in which calls are taken from Queue.sent.
func (q *Queue[T]) sortBacklog() {
	slices.SortFunc(q.backlog, func(a, b *stream[T]) int { return cmp.Compare(a.number, b.number) })
}

// next takes the first waiting call of a stream if that may be sent now, and otherwise returns nil.
func (q *Queue[T]) next(now int64, s *stream[T]) *Call[T] {
	if s.draining {
		if s.inFlight > 0 || now < s.retryAt {
			return nil
		}
		s.draining = false
		slices.SortFunc(s.waiting, byNumber)
	}
	for len(s.waiting) > 0 {
		c := s.waiting[0]
		full := s.inFlight > 0 && (s.bytes+c.Bytes > streamWindow || q.bytes+c.Bytes > totalWindow)
		if !c.done && (full || (c.attempts != nil && !c.mayRepeat(now))) { // Expire ends a call that may not be repeated
			return nil
		}
		s.waiting[0], s.waiting = nil, s.waiting[1:]
		if !c.done {
			c.inWindow, s.inFlight, s.bytes, q.bytes = true, s.inFlight+1, s.bytes+c.Bytes, q.bytes+c.Bytes
			return c
		}
	}
	return nil
}

func (c *Call[T]) overtaken() bool {
	return c.number < c.stream.passed && !mutant.Is(mutant.OvertakenRepeated)
}

func (c *Call[T]) mayRepeat(now int64) bool {
	return !c.released && !c.overtaken() && now < c.deadline()
}

// repeat queues a call for another attempt, and reports false if it may have none.
func (q *Queue[T]) repeat(now int64, c *Call[T]) bool {
	if !c.mayRepeat(now) {
		return false
	}
	q.leaveWindow(c)
	c.stream.interrupt(c)
	q.enqueue(now, c)
	return true
}

// interrupt records that the order of a call's attempts no longer follows from the order in which the stream has sent them.
func (s *stream[T]) interrupt(c *Call[T]) {
	s.draining = true
	if !c.checked {
		c.checked = true
		s.checked++
	}
}

// release lets the later writes of a stream go ahead of a call whose answer is overdue. That answer still counts.
func (q *Queue[T]) release(c *Call[T]) {
	c.released = true
	q.leaveWindow(c)
}

func (q *Queue[T]) leaveWindow(c *Call[T]) {
	if s := c.stream; c.inWindow {
		c.inWindow, s.inFlight, s.bytes, q.bytes = false, s.inFlight-1, s.bytes-c.Bytes, q.bytes-c.Bytes
	}
}

// leave takes a call that has its verdict out of its stream.
func (q *Queue[T]) leave(c *Call[T]) {
	q.leaveWindow(c)
	s := c.stream
	if c.checked {
		if s.checked--; s.checked == 0 {
			s.acknowledged = nil
		}
	}
	if s.calls--; s.calls == 0 && c.Source != nil {
		delete(q.streams, *c.Source)
	}
}

// pass records that a call has taken effect or may have.
func (s *stream[T]) pass(c *Call[T]) { s.passed = max(s.passed, c.number) }

// acknowledge records the success of a write at a revision, which is 0 if it is unknown. It reports false if the revision
// contradicts the order of the writes that are acknowledged already.
func (s *stream[T]) acknowledge(c *Call[T], revision int64) bool {
	s.pass(c)
	if !c.checked || revision == 0 {
		return true
	}
	all := s.acknowledged
	i, _ := slices.BinarySearchFunc(all, c.number, func(a acknowledgement, number uint64) int { return cmp.Compare(a.number, number) })
	if (i > 0 && all[i-1].revision > revision) || (i < len(all) && all[i].revision < revision) {
		return false
	}
	s.acknowledged = slices.Insert(all, i, acknowledgement{c.number, revision})
	return true
}
