package resend

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const start = int64(time.Hour)

func after(d time.Duration) int64 { return start + int64(d) }

func allReachable(string) bool { return true }

// followerOfB returns the queue of the node a, whose leader is b.
func followerOfB() *Queue[string] {
	q := New[string]("a", 0)
	q.Follow(start, "b", 1)
	return q
}

func newCall(name string) *Call[string] {
	return &Call[string]{Request: name, Timeout: 4 * time.Second, LeaderWait: 2 * time.Second}
}

// sent returns the names of the calls that are sent at a time.
func sent(q *Queue[string], now int64) (names []string) {
	for _, a := range q.Send(now) {
		names = append(names, a.Request)
	}
	return names
}

// One request is sent to the leader b at the start. Something then happens to that leader, and the request gets no answer.
func TestWhenACallIsGivenUp(t *testing.T) {
	elect := func(q *Queue[string]) { q.Follow(start, "c", 2) }
	lose := func(q *Queue[string]) { q.Follow(start, "", 2) }
	answer := func(o Outcome) func(*Queue[string]) { return func(q *Queue[string]) { q.Answered(start, 1, o, 0) } }
	for name, c := range map[string]struct {
		idempotent, waits, down bool
		event                   func(*Queue[string])
		after                   time.Duration
		want                    Verdict
	}{
		"the leader fails":                     {down: true, event: elect, after: Grace, want: Unknown},
		"the leader hands over, and is silent": {event: elect, after: 74 * time.Second, want: Unknown},
		"the leader restarts at once": {after: Grace, want: Unknown, event: func(q *Queue[string]) {
			q.Disconnected(start, "b")
			elect(q)
		}},
		"the leader fails, and has no successor": {idempotent: true, down: true, event: lose, after: 2 * time.Second, want: Unknown},
		"a waiter's node is cut off":             {idempotent: true, waits: true, down: true, event: lose, after: 4 * time.Second, want: Unknown},
		"the route is replaced":                  {after: 2 * time.Second, want: Unknown, event: func(q *Queue[string]) { q.Disconnected(start, "b") }},
		"the leader defers it":                   {event: answer(Deferred), after: 2 * time.Second, want: NoEffect},
		"the results are lost with the leader": {idempotent: true, down: true, after: Grace, want: WithoutResults, event: func(q *Queue[string]) {
			elect(q)
			q.Send(start)
			q.Answered(start, 2, Omitted, 0)
		}},
		"a request is interrupted": {idempotent: true, event: answer(Interrupted), after: 2 * time.Second, want: Unknown},
		"a waiter is interrupted":  {idempotent: true, waits: true, event: answer(Interrupted), after: 4 * time.Second, want: Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			q, call := followerOfB(), newCall("")
			call.Idempotent, call.Waits = c.idempotent, c.waits
			q.Add(start, call)
			q.Send(start)
			c.event(q)
			reachable := func(node string) bool { return node != "b" || !c.down }
			for _, now := range []int64{start, after(c.after) - 1} {
				if ended, _ := q.Expire(now, reachable); len(ended) > 0 {
					t.Fatalf("it ends after %v", time.Duration(now-start))
				}
			}
			if ended, _ := q.Expire(after(c.after), reachable); len(ended) != 1 || ended[0].Verdict != c.want {
				t.Errorf("ended: %+v", ended)
			}
		})
	}
}

// A leader that was only out of sight for a while still answers a lock's waiter.
func TestCallOutlastsAShortSilence(t *testing.T) {
	q := followerOfB()
	q.Add(start, &Call[string]{Idempotent: true, Timeout: time.Minute, LeaderWait: 2 * time.Second})
	q.Send(start)
	q.Follow(start, "", 1)
	q.Expire(start, func(string) bool { return false })
	q.Follow(after(time.Second), "b", 1)
	q.Expire(after(30*time.Second), allReachable)
	must.Equal(t, len(sent(q, after(30*time.Second))), 0)
	_, verdict := q.Answered(after(30*time.Second), 1, Succeeded, 0)
	must.Equal(t, verdict, Answer)
}

// The answer may have been lost with the route, although the leader stays.
func TestWaiterIsSentAgainOnANewRoute(t *testing.T) {
	q := followerOfB()
	q.Add(start, &Call[string]{Request: "waiter", Idempotent: true, Waits: true, Timeout: time.Minute, LeaderWait: 2 * time.Second})
	q.Send(start)
	q.Disconnected(start, "b")
	q.Expire(after(10*time.Second), func(string) bool { return false })
	must.Equal(t, len(sent(q, after(10*time.Second))), 0)
	q.Expire(after(11*time.Second), allReachable)
	must.DeepEqual(t, sent(q, after(11*time.Second)), []string{"waiter"})
}

func TestWithoutALeader(t *testing.T) {
	q, hasty := New[string]("a", 0), newCall("hasty")
	hasty.Timeout = time.Second
	q.Add(start, newCall("patient"))
	q.Add(start, hasty)
	must.Equal(t, len(sent(q, start)), 0)
	for i, want := range []string{"hasty", "patient"} {
		if ended, _ := q.Expire(after(time.Duration(i+1)*time.Second), allReachable); len(ended) != 1 || ended[0].Request != want || ended[0].Verdict != NoEffect {
			t.Fatalf("after %d s: %+v", i+1, ended)
		}
	}
}

func TestIDIsAddedOnlyForAnotherNode(t *testing.T) {
	q, c := New[string]("a", 0), newCall("")
	c.MayAddID = true
	q.Follow(start, "a", 1)
	q.Add(start, c)
	must.Equal(t, q.Send(start)[0].AddID, false)
	q.Answered(start, 1, Deferred, 0)
	q.Follow(start, "b", 2)
	must.Equal(t, q.Send(start)[0].AddID, true)
	q.Follow(start, "c", 3)
	must.Equal(t, q.Send(start)[0].AddID, false)
}

// At a handover, the new leader refuses a write, as for a missing permission, before the former one has answered.
func TestRefusalWaitsForTheEarlierAttempt(t *testing.T) {
	refused := func() *Queue[string] {
		q, c := followerOfB(), newCall("put")
		c.Idempotent = true
		q.Add(start, c)
		q.Send(start)
		q.Follow(start, "c", 2)
		q.Send(start)
		_, verdict := q.Answered(start, 2, Refused, 0)
		must.Equal(t, verdict, Pending)
		return q
	}
	for _, outcome := range []Outcome{Succeeded, Refused} {
		_, verdict := refused().Answered(start, 1, outcome, 0)
		must.Equal(t, verdict, Answer)
	}

	q := refused()
	q.Answered(start, 1, Deferred, 0)
	must.DeepEqual(t, sent(q, after(RetryPause)), []string{"put"})
	_, verdict := q.Answered(after(RetryPause), 3, Refused, 0)
	must.Equal(t, verdict, Answer)

	q, down := refused(), func(string) bool { return false }
	q.Expire(start, down)
	if ended, _ := q.Expire(after(Grace), down); len(ended) != 1 || ended[0].Verdict != Unknown {
		t.Errorf("after the former leader has failed: %+v", ended)
	}
}
