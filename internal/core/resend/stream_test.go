package resend

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// addWrites queues writes of one connection. Each takes a quarter of its send window.
func addWrites(q *Queue[string], idempotent bool, names ...string) {
	for _, name := range names {
		c := newCall(name)
		c.Source, c.Bytes, c.Idempotent, c.QueueWait = &Source{Connection: "one"}, streamWindow/4, idempotent, 30*time.Second
		q.Add(start, c)
	}
}

func TestDeferredWritesGoFirstAtTheNextLeader(t *testing.T) {
	q := followerOfB()
	addWrites(q, false, "1", "2", "3")
	q.Send(start)
	q.Follow(start, "c", 2)
	addWrites(q, false, "4")
	q.Answered(start, 1, Succeeded, 10)
	q.Answered(start, 3, Deferred, 0)
	must.Equal(t, len(sent(q, after(RetryPause))), 0)
	q.Answered(start, 2, Deferred, 0)
	must.DeepEqual(t, sent(q, after(RetryPause)), []string{"2", "3", "4"})
}

func TestLaterWritesWaitOnlyBrieflyForASilentFormerLeader(t *testing.T) {
	q := followerOfB()
	addWrites(q, false, "1")
	q.Send(start)
	q.Follow(start, "c", 2)
	addWrites(q, false, "2")
	q.Expire(after(time.Second), allReachable)
	must.DeepEqual(t, sent(q, after(time.Second)), []string{"2"})
	_, verdict := q.Answered(after(time.Second), 1, Deferred, 0)
	must.Equal(t, verdict, Answer) // the refusal: a repeat would follow the second write
}

func TestOvertakenWriteIsNotRepeated(t *testing.T) {
	for later, want := range map[Outcome][]string{Succeeded: nil, Uncertain: nil, Read: {"1"}, Failed: {"1"}, Refused: {"1"}} {
		q := followerOfB()
		addWrites(q, true, "1", "2")
		q.Send(start)
		q.Answered(start, 1, Deferred, 0)
		q.Answered(start, 2, later, 10)
		must.DeepEqual(t, sent(q, after(RetryPause)), want)
	}
}

// The former leader has refused the first write and applied the second, and both answers are lost.
func TestWriteThatWasAppliedOutOfOrderIsNotAcknowledged(t *testing.T) {
	q := followerOfB()
	addWrites(q, true, "1", "2")
	q.Send(start)
	q.Follow(start, "c", 2)
	must.DeepEqual(t, sent(q, start), []string{"1", "2"})
	_, first := q.Answered(start, 3, Succeeded, 11)
	_, second := q.Answered(start, 4, Succeeded, 10)
	must.DeepEqual(t, []Verdict{first, second}, []Verdict{Answer, Unknown})
}

func TestWindowHoldsBackOnlyItsConnection(t *testing.T) {
	q := followerOfB()
	addWrites(q, false, "1", "2", "3", "4", "5", "6")
	large := newCall("large")
	large.Source, large.Bytes = &Source{Connection: "other"}, 2*totalWindow
	q.Add(start, large)
	must.DeepEqual(t, sent(q, start), []string{"1", "2", "3", "4", "large"})
	q.Answered(start, 5, Succeeded, 10)

	// Waiting behind writes that make progress does not count toward the timeout.
	q.Answered(after(3*time.Second), 1, Succeeded, 11)
	must.DeepEqual(t, sent(q, after(3*time.Second)), []string{"5"})
	ended, _ := q.Expire(after(7*time.Second)-1, allReachable)
	must.Equal(t, len(ended), 0)
	ended, _ = q.Expire(after(7*time.Second), allReachable)
	must.Equal(t, ended[0].Verdict, Unsent)
}
