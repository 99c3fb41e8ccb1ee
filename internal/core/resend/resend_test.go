package resend

import (
	"testing"
	"time"
)

const start = int64(time.Hour)

// One request is sent to the leader b at the start. Something then happens to that leader, and the request gets no answer.
func TestWhenACallIsGivenUp(t *testing.T) {
	elect := func(q *Queue[int]) { q.Follow(start, "c", 2) }
	for name, c := range map[string]struct {
		kept, down bool
		event      func(*Queue[int])
		after      time.Duration
		want       Verdict
	}{
		"the leader fails":                     {down: true, event: elect, after: Grace, want: Unknown},
		"the leader hands over, and is silent": {event: elect, after: 74 * time.Second, want: Unknown},
		"the leader restarts at once": {after: Grace, want: Unknown, event: func(q *Queue[int]) {
			q.Disconnected(start, "b")
			elect(q)
		}},
		"the leader fails, and has no successor": {kept: true, down: true, after: 2 * time.Second, want: Unknown, event: func(q *Queue[int]) { q.Follow(start, "", 2) }},
		"the route is replaced":                  {kept: true, after: 2 * time.Second, want: Unknown, event: func(q *Queue[int]) { q.Disconnected(start, "b") }},
		"a running leader refuses":               {kept: true, after: Grace, want: NoLeader, event: func(q *Queue[int]) { q.Answered(start, 1, NotLeader) }},
		"the leader was gone already":            {kept: true, down: true, after: 2 * time.Second, want: NoLeader, event: func(q *Queue[int]) { q.Answered(start, 1, NotLeader) }},
		"the results are lost with the leader": {kept: true, down: true, after: Grace, want: WithoutResults, event: func(q *Queue[int]) {
			elect(q)
			q.Send(start)
			q.Answered(start, 2, Omitted)
		}},
		"a wait is interrupted": {kept: true, after: Grace, want: Unknown, event: func(q *Queue[int]) { q.Answered(start, 1, Interrupted) }},
	} {
		t.Run(name, func(t *testing.T) {
			q, call := New[int]("a", 0), &Call[int]{}
			if c.kept {
				call.RepeatUntil = start + int64(4*time.Second)
			}
			q.Follow(start, "b", 1)
			q.Add(start, call)
			q.Send(start)
			c.event(q)
			reachable := func(node string) bool { return node != "b" || !c.down }
			for _, now := range []int64{start, start + int64(c.after) - 1} {
				if ended, _ := q.Expire(now, reachable); len(ended) > 0 {
					t.Fatalf("it ends after %v", time.Duration(now-start))
				}
			}
			if ended, _ := q.Expire(start+int64(c.after), reachable); len(ended) != 1 || ended[0].Verdict != c.want {
				t.Errorf("ended: %+v", ended)
			}
		})
	}
}

// A leader that was only out of sight for a while still answers a lock's waiter.
func TestCallOutlastsAShortSilence(t *testing.T) {
	q := New[int]("a", 0)
	q.Follow(start, "b", 1)
	q.Add(start, &Call[int]{RepeatUntil: start + int64(time.Minute)})
	q.Send(start)
	q.Follow(start, "", 1)
	q.Expire(start, func(string) bool { return false })
	q.Follow(start+int64(time.Second), "b", 1)
	q.Expire(start+int64(30*time.Second), func(string) bool { return true })
	if _, again := q.Send(start + int64(30*time.Second)); len(again) > 0 {
		t.Error("the request is sent to the same leader again")
	}
	if _, verdict := q.Answered(start+int64(30*time.Second), 1, Succeeded); verdict != Answer {
		t.Errorf("the verdict is %d", verdict)
	}
}

func TestWithoutALeader(t *testing.T) {
	q, reachable := New[string]("a", 0), func(string) bool { return true }
	q.Add(start, &Call[string]{Request: "patient", RepeatUntil: start + int64(4*time.Second)})
	q.Add(start, &Call[string]{Request: "hasty", RepeatUntil: start + int64(time.Second)})
	q.Add(start, &Call[string]{Request: "not kept"})
	if to, attempts := q.Send(start); to != "a" || len(attempts) != 1 || attempts[0].Request != "not kept" {
		t.Fatalf("%s gets %+v", to, attempts)
	}
	for i, want := range []string{"hasty", "patient"} {
		if ended, _ := q.Expire(start+int64(i+1)*int64(time.Second), reachable); len(ended) != 1 || ended[0].Request != want || ended[0].Verdict != NoLeader {
			t.Fatalf("after %d s: %+v", i+1, ended)
		}
	}
}
