package resend

import "cmp"

// Outcome classifies the answer to an attempt.
type Outcome uint8

// The outcomes of an attempt.
const (
	// Succeeded: the request was carried out.
	Succeeded Outcome = iota
	// Read: the request was answered without a place in the order of writes, such as a transaction that only reads.
	Read
	// Omitted: another attempt has carried out the request, and only the answer to that one has the results.
	Omitted
	// Failed: the store has judged the request, so the error also holds for earlier attempts.
	Failed
	// Refused: this attempt had no effect. That says nothing about earlier ones.
	Refused
	// Uncertain: this attempt may have taken effect.
	Uncertain
	// Deferred: this attempt had no effect, and a later one may succeed. That is the answer of a node that does not lead.
	Deferred
	// PartlyDeferred: the first parts of a batch were carried out. The request now consists of the others, which were deferred.
	PartlyDeferred
	// Interrupted: this attempt may have taken effect, and a later one may complete the request, such as a wait for a lock.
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
	// NoEffect: no leader has accepted the request.
	NoEffect
	// Unsent: the request has waited too long behind earlier writes, and had no effect.
	Unsent
	// Unknown: the request may have taken effect.
	Unknown
)

// Answered takes the answer to an attempt, and returns its call unless the verdict is Pending. revision is that of a successful
// write, or 0 if it is unknown. Answered ignores an attempt that it does not know, or whose call has a verdict.
func (q *Queue[T]) Answered(now int64, id uint64, outcome Outcome, revision int64) (*Call[T], Verdict) {
	t, found := q.sent[id]
	if !found {
		return nil, Pending
	}
	delete(q.sent, id)
	verdict := q.judge(now, t.call, id, outcome, revision)
	if verdict == Pending {
		return nil, Pending
	}
	q.end(t.call)
	return t.call, verdict
}

func (q *Queue[T]) judge(now int64, c *Call[T], id uint64, outcome Outcome, revision int64) Verdict {
	s := c.stream
	switch outcome {
	case Succeeded, Omitted:
		if s.progressed = now; !s.acknowledge(c, revision) {
			return Unknown
		}
	case Read, Failed:
		s.progressed = now
	case PartlyDeferred:
		s.pass(c)
		c.open--
	case Refused, Deferred:
		c.open--
	case Uncertain, Interrupted:
	}
	mayRepeat := outcome == Deferred || outcome == PartlyDeferred || (outcome == Interrupted && c.Idempotent)
	switch {
	case outcome == Succeeded || outcome == Read:
		return Answer
	case outcome == Omitted || c.omitted:
		return q.awaitResults(c, id)
	case c.latest != id:
		return Pending
	case mayRepeat && q.repeat(now, c):
		c.deferred, s.retryAt = cmp.Or(c.deferred, now), now+int64(RetryPause)
		return Pending
	case outcome == Failed || c.open == 0:
		return Answer
	case outcome == Refused && q.unansweredAttempt(c) != 0: // its answer can still make the outcome certain
		c.latest = q.unansweredAttempt(c)
		return Pending
	}
	s.pass(c)
	if c.open == 1 && (outcome == Uncertain || outcome == Interrupted) {
		return Answer
	}
	return Unknown // the error describes this attempt more precisely than holds for all of them
}

// awaitResults returns Pending while another attempt of a call that has taken effect may still bring its results.
func (q *Queue[T]) awaitResults(c *Call[T], answered uint64) Verdict {
	c.omitted = true
	other := q.unansweredAttempt(c)
	if other == 0 {
		return WithoutResults
	}
	if c.latest == answered {
		c.latest = other
		q.release(c)
	}
	return Pending
}

// unansweredAttempt returns the id of the first attempt of a call that has no answer, or 0.
func (q *Queue[T]) unansweredAttempt(c *Call[T]) uint64 {
	for _, id := range c.attempts {
		if q.Awaiting(id) != nil {
			return id
		}
	}
	return 0
}
