package member

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

const slowRound = 1000 * millisecond

// A learner is promoted under a steady load, but only once its lag is small.
func TestLearnerCatchesUp(t *testing.T) {
	// The leader commits an entry every millisecond. The learner gets a snapshot of the start
	// after a minute, and then copies speed entries per millisecond, delay behind the leader.
	const snapshotAt, end = 60_000, 600_000
	for name, c := range map[string]struct {
		speed, delay, lagMax uint64
		promoted             bool
	}{
		"fast":            {speed: 10, delay: 1, lagMax: 250, promoted: true},
		"barely faster":   {speed: 2, delay: 1, lagMax: 250, promoted: true},
		"far away":        {speed: 10, delay: 400, lagMax: 400, promoted: true},
		"no faster":       {speed: 1, delay: 1},
		"always 2 s late": {speed: 10, delay: 2000},
	} {
		l, has, promoted := learner{slowRound: slowRound, goal: 1}, uint64(0), false
		for commit := uint64(1); commit < end && !promoted; commit++ {
			if commit >= snapshotAt {
				has = min(has+c.speed, commit-c.delay)
			}
			now := int64(commit) * millisecond
			l.observe(now, has, commit)
			promoted = now < l.until
			if promoted && commit-has > c.lagMax {
				t.Errorf("%s: promoted with a lag of %d ms", name, commit-has)
			}
		}
		if promoted != c.promoted {
			t.Errorf("%s: promoted: %v", name, promoted)
		}
	}
}

func TestLearnerMustApplyItsLog(t *testing.T) {
	const commit = 90_000
	for applied, want := range map[uint64]bool{0: true, 1: false, commit / 2: false, commit - 100: true} {
		l := learner{slowRound: slowRound, goal: commit}
		l.observe(1, usableIndex(replica.Follower{Has: commit, Applied: applied}), commit)
		if l.until > 1 != want {
			t.Errorf("with the whole log, applied up to %d: caught up: %v", applied, !want)
		}
	}
}

// A learner that had caught up and then stalls cannot be promoted on request.
func TestLearnerFallsBehind(t *testing.T) {
	l := learner{slowRound: slowRound, goal: 5}
	l.observe(10*slowRound, 5, 5)
	if l.until <= 10*slowRound {
		t.Error("a learner with the whole log has not caught up")
	}
	l.observe(12*slowRound, 5, 900)
	if l.until > 12*slowRound {
		t.Error("a learner that has stalled still counts as caught up")
	}
}
