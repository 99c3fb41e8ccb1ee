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
		want            bool
	}{
		{"at the start", 0, false, 0, 0, false},
		{"with new entries", time.Second, true, 5, 3, true},
		{"those are applied", time.Second, true, 9, 5, true},
		{"without a leader", time.Second, false, 9, 9, false},
		{"with a new leader", time.Second, true, 10, 9, true},
		{"an entry waits", time.Second, true, 10, 9, false},
		{"soon after that", lateFor / 2, true, 10, 10, false},
		{"long after that", lateFor / 2, true, 10, 10, true},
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
	}
}
