package resend

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// Ended is a call that gets no further answer from a leader.
type Ended[T any] struct {
	*Call[T]
	Verdict Verdict
}

// Disconnected records that a connection to a node has closed, which may have lost the attempts at that node, or their answers.
func (q *Queue[T]) Disconnected(now int64, node string) {
	for id, t := range q.sent {
		if t.to == node && t.lost == 0 {
			t.lost = now
			q.sent[id] = t
			if t.call.latest == id {
				t.call.stream.interrupt(t.call)
			}
		}
	}
}

// Expire ends the calls that have waited too long for a leader, or for an answer that can no longer come. It may also let Send
// return further attempts. reachable reports whether another node responds. While soon is true, the next call of Expire is due
// within RetryPause, and otherwise within Grace.
func (q *Queue[T]) Expire(now int64, reachable func(node string) bool) (ended []Ended[T], soon bool) {
	var over []*Call[T]
	wasDown := q.down
	q.down = map[string]int64{q.self: 0}
	for id, t := range q.sent {
		if t.call.latest != id {
			continue
		}
		if _, asked := q.down[t.to]; !asked {
			if q.down[t.to] = 0; !reachable(t.to) {
				q.down[t.to] = cmp.Or(wasDown[t.to], now)
			}
		}
		failed := cmp.Or(t.lost, q.down[t.to])
		soon = soon || failed != 0 || t.term != q.term || q.leader == ""
		if !q.recover(now, t, failed) && now >= q.givenUp(t, failed) {
			over = append(over, t.call)
		}
	}
	q.backlog = slices.DeleteFunc(q.backlog, func(s *stream[T]) bool {
		s.waiting = slices.DeleteFunc(s.waiting, func(c *Call[T]) bool {
			expired := !c.done && (c.overtaken() || now >= q.waitsUntil(c))
			if expired {
				over = append(over, c)
			}
			return c.done || expired
		})
		s.backlogged = len(s.waiting) > 0
		return !s.backlogged
	})
	q.sortBacklog()
	slices.SortFunc(over, byNumber)
	for _, c := range over {
		ended = append(ended, Ended[T]{c, q.giveUp(c)})
	}
	return ended, soon || q.Backlogged()
}

// recover keeps an unanswered attempt from holding up its stream, and reports whether the call is queued for another attempt.
// failed is the time since which the receiver has been unable to answer, or 0.
func (q *Queue[T]) recover(now int64, t transmission[T], failed int64) bool {
	c := t.call
	switch {
	case now >= c.deadline():
		q.release(c)
	case t.term != q.term:
		if failed != 0 || now >= q.elected+int64(q.timing.Election()) {
			q.release(c)
		}
	case t.lost == 0:
	case !c.Idempotent || !c.mayRepeat(now):
		q.release(c)
	case q.down[t.to] == 0 && now >= t.lost+int64(Grace):
		return q.repeat(now, c)
	}
	return false
}

// givenUp returns the time at which a call ends if its latest attempt has no answer. failed is as for recover. A receiver that is
// running answers by itself, even if it has handed over its leadership.
func (q *Queue[T]) givenUp(t transmission[T], failed int64) int64 {
	switch {
	case failed == 0:
		return t.sent + int64(api.MaxWaitMillis*time.Millisecond+2*q.timing.Request())
	case t.term != q.term:
		return max(failed, q.elected) + int64(Grace)
	case t.call.Waits:
		return t.call.deadline()
	}
	return max(failed, t.sent) + int64(t.call.LeaderWait)
}

// waitsUntil returns the time at which a call ends if it is not sent.
func (q *Queue[T]) waitsUntil(c *Call[T]) int64 {
	until := c.deadline()
	if c.Waits && c.open > 0 {
		return until
	}
	if c.deferred != 0 {
		until = min(until, c.deferred+int64(c.LeaderWait))
	}
	if q.leader == "" {
		until = min(until, max(c.queued, q.vacant)+int64(c.LeaderWait))
	}
	return until
}

// giveUp ends a call, and returns its verdict.
func (q *Queue[T]) giveUp(c *Call[T]) Verdict {
	q.end(c)
	switch {
	case c.omitted:
		return WithoutResults
	case c.open > 0:
		c.stream.pass(c)
		return Unknown
	case c.attempts == nil && q.leader != "" && c.stream.retryAt == 0:
		return Unsent
	}
	return NoEffect
}
