package retry

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

var quickWrite = Policy{Interval: Quick, Longest: Slow, Write: true}

// world is a connection and a server. The first request arrives at uploaded. Its reply is on the
// line from answered to downloaded, and a pong waits behind both transfers.
type world struct {
	uploaded, answered, downloaded, deadline time.Duration
	failure                                  func() *Failure // of an attempt, at once; nil for none
}

// run returns when attempts were sent, and when the call ended.
func (w world) run(p Policy, seed uint64) (attempts []time.Duration, now time.Duration) {
	c, end := Start(p, seed), min(w.downloaded, w.deadline)
	for step := (Step{Action: Send, Attempt: 1}); now < end && step.Action != GiveUp; step = c.Next(now, w.deadline) {
		switch step.Action {
		case Wait:
			now = min(step.Until, end)
		case Ping:
			if now = max(now, w.uploaded); now >= w.answered {
				now = w.downloaded - time.Microsecond // the pong overtakes the reply in the library
			}
			c.Pong(now)
		case Send:
			attempts = append(attempts, now)
			if f := w.failure(); f != nil {
				c.Failed(now, step.Attempt, *f)
			}
		}
	}
	return attempts, now
}

func failing(deadline time.Duration, f *Failure) world {
	return world{answered: Never, downloaded: Never, deadline: deadline, failure: func() *Failure { return f }}
}

func TestNothingIsRepeatedWhileItMoves(t *testing.T) {
	for seed := range uint64(1000) {
		r, w := rand.New(rand.NewPCG(seed, 1)), failing(Never, nil)
		upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
		w.uploaded = upTo(20 * time.Second)
		w.answered = w.uploaded + upTo(Quick/2)
		w.downloaded = w.answered + upTo(time.Minute)
		if attempts, end := w.run(quickWrite, seed); len(attempts) != 1 || end != w.downloaded {
			t.Fatalf("seed %d: attempts at %v, and the end at %v, in %+v", seed, attempts, end, w)
		}
	}
}

func TestWriteThatArrivesLateGetsItsTimeAtTheNode(t *testing.T) {
	w := failing(time.Hour, nil)
	w.uploaded = 2 * Window
	w.answered = w.uploaded + MinTimeout/2
	w.downloaded = w.answered + time.Millisecond
	if attempts, end := w.run(quickWrite, 1); len(attempts) != 1 || end != w.downloaded {
		t.Errorf("attempts at %v, and the end at %v, want it at %v", attempts, end, w.downloaded)
	}
}

func TestLostRequestIsRepeatedSoon(t *testing.T) {
	attempts, _ := failing(6*time.Second, nil).run(quickWrite, 1)
	if got, want := fmt.Sprint(attempts), "[0s 200ms 600ms 1.4s 3s 5.5s]"; got != want {
		t.Errorf("attempts at %s, want %s", got, want)
	}
}

func TestNoRepeatOutlivesItsMessageID(t *testing.T) {
	unknown := []*Failure{nil, {Kind: api.KindTimeout, Unknown: true}, {Kind: api.KindTimeout, Unknown: true, Moved: true}}
	refusals := []*Failure{{Kind: api.KindNoLeader}, {Kind: api.KindOverloaded, RetryAfter: 4 * time.Second}}
	for seed := range uint64(1000) {
		r, w := rand.New(rand.NewPCG(seed, 1)), failing(time.Hour, nil)
		first, n := r.IntN(20), -1 // the first attempt that may take effect
		w.failure = func() *Failure {
			if n++; n == first || n > first && r.IntN(2) == 0 {
				return unknown[r.IntN(len(unknown))]
			}
			return refusals[r.IntN(len(refusals))]
		}
		attempts, end := w.run(quickWrite, seed)
		if len(attempts) <= first+1 || attempts[n]-attempts[first] > Window || end-attempts[first] < Window || end == w.deadline {
			t.Fatalf("seed %d: attempts at %v, %d of them refused first, and the end at %v", seed, attempts, first, end)
		}
	}
}

func TestPauseHonoursRetryAfter(t *testing.T) {
	attempts, end := failing(10*time.Second, &Failure{Kind: api.KindOverloaded, RetryAfter: 6 * time.Second}).run(quickWrite, 1)
	if len(attempts) != 2 || attempts[1] < 6*time.Second || end != attempts[1] {
		t.Errorf("attempts at %v, and the end at %v", attempts, end)
	}
}

func TestNoAttemptStartsTooLateForItsRefusal(t *testing.T) {
	attempts, end := failing(3*time.Second, &Failure{Kind: api.KindNoLeader}).run(quickWrite, 1)
	if left := end - attempts[len(attempts)-1]; left < 2*Quick || left > 2*Quick+NoLeaderPause {
		t.Errorf("the last attempt has %v", left)
	}
}

func TestSilence(t *testing.T) {
	for s, want := range map[Silence]time.Duration{
		{}:                                   900 * time.Millisecond,
		{RoundTrip: 800 * time.Millisecond}:  4100 * time.Millisecond,
		{Uploading: 1 << 20}:                 900 * time.Millisecond,
		{Uploading: 1 << 20, Interrupted: 2}: 3600 * time.Millisecond,
		{Uploading: 320 << 10, Greeting: SameServer}:                          10900 * time.Millisecond,
		{OnlyAddress: true}:                                                   30 * time.Second,
		{OnlyAddress: true, Greeting: OtherServer}:                            900 * time.Millisecond,
		{OnlyAddress: true, Greeting: SameServer, GreetedAt: 5 * time.Second}: 5900 * time.Millisecond,
	} {
		for !s.Leave() {
			s.For += 100 * time.Millisecond
		}
		if s.For != want {
			t.Errorf("it leaves at %+v, want %v", s, want)
		}
	}
}

func TestPageSize(t *testing.T) {
	for p, want := range map[Page]int{
		{Bytes: FirstPage, Took: time.Millisecond}:                                    api.MaxAnswerBytes,
		{Bytes: FirstPage, Took: 4 * time.Second, Busy: true}:                         FirstPage / 2,
		{Bytes: FirstPage, Took: time.Hour, Busy: true}:                               minPage,
		{Bytes: FirstPage, Took: 5 * time.Second, RoundTrip: time.Second, Busy: true}: 2 * FirstPage,
		{Bytes: FirstPage, Took: 4 * time.Second}:                                     FirstPage,
		{Bytes: 100, Took: time.Second, Busy: true}:                                   FirstPage,
	} {
		if got := p.NextSize(FirstPage); got != want {
			t.Errorf("%+v: %d, want %d", p, got, want)
		}
	}
}
