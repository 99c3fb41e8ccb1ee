package raftnode

import (
	"testing"
	"time"
)

func TestPromptness(t *testing.T) {
	var n Node
	var now time.Time
	for _, step := range []struct {
		name            string
		after           time.Duration
		following       bool
		commit, applied uint64
		want, backlog   bool
	}{
		{"at the start", 0, false, 0, 0, false, false},
		{"with new entries", time.Second, true, 5, 3, true, false},
		{"those are applied", time.Second, true, 9, 5, true, false},
		{"without a leader", time.Second, false, 9, 9, false, false},
		{"with a new leader", time.Second, true, 10, 9, true, false},
		{"an entry waits", time.Second, true, 10, 9, false, true},
		{"soon after that", lateFor / 2, true, 10, 10, false, false},
		{"long after that", lateFor / 2, true, 10, 10, true, false},
	} {
		ended, was := n.Prompt()
		now = now.Add(step.after)
		n.promptness.check(now, step.following, step.commit, step.applied)
		closed := false
		select {
		case <-ended:
			closed = true
		default:
		}
		if _, got := n.Prompt(); got != step.want || closed != (was && !step.want) {
			t.Errorf("%s: prompt is %v, and waiting polls end: %v", step.name, got, closed)
		}
		if got := n.promptness.backlog.Load(); got != step.backlog {
			t.Errorf("%s: backlog is %v", step.name, got)
		}
	}
}

func TestLagSampler(t *testing.T) {
	const limit, check = 50 * time.Millisecond, 250 * time.Millisecond
	var s lagSampler
	var took chan<- time.Duration
	now := time.Now()
	for _, step := range []struct {
		name        string
		after, took time.Duration // took is 0 if no read ends
		reads, lags bool
	}{
		{"a fast read", 0, limit, true, false},
		{"soon after it", 0, 0, false, false},
		{"one slow read", lagSampleEvery, 2 * limit, true, false},
		{"its repetition is fast", 0, limit, true, false},
		{"another slow read", lagSampleEvery, 2 * limit, true, false},
		{"its repetition is slow", 0, 2 * limit, true, true},
		{"no further repetition", 0, 0, false, false},
		{"still slow", lagSampleEvery, 2 * limit, true, true},
		{"recovered", lagSampleEvery, limit, true, false},
		{"a read hangs", lagSampleEvery, 0, true, false},
		{"it still hangs", 0, 0, false, true},
	} {
		now = now.Add(step.after)
		reads := s.due(now)
		if reads {
			took = s.begin(now)
		}
		if step.took > 0 {
			took <- step.took
		}
		now = now.Add(check)
		if lags := s.lags(now, limit); reads != step.reads || lags != step.lags {
			t.Fatalf("%s: reads is %v, and lags is %v", step.name, reads, lags)
		}
	}
}
