package maintenance

import (
	"time"
)

// startGrace is how long after the node's start compaction by age is suspended. Watchers and backups that were behind when the
// cluster stopped can catch up meanwhile.
const startGrace = 30 * time.Second

// ageRetention finds the revision that was current a retention period ago.
//
// It uses the timestamps of revisions, so a restart does not begin the retention period again. It also samples the current
// revision by the monotonic clock, and these samples bound the result. So revisions that were written while this process ran are
// compacted on time, even if wall clocks jump. The samples also cover revisions that have no timestamps.
type ageRetention struct {
	age     time.Duration
	started time.Time
	samples []sample  // oldest first; at most one is older than age
	chosen  time.Time // when target last looked for a revision
}

type sample struct {
	at       time.Time
	revision int64
}

// step is the interval of samples and compactions.
func (a *ageRetention) step() time.Duration { return a.age / 100 }

// sample records the current revision. Every node takes samples, because it may become the leader.
func (a *ageRetention) sample(now time.Time, revision int64) {
	if len(a.samples) == 0 {
		a.started = now
	}
	if n := len(a.samples); n == 0 || now.Sub(a.samples[n-1].at) >= a.step() {
		a.samples = append(a.samples, sample{now, revision})
	}
	for len(a.samples) > 1 && now.Sub(a.samples[1].at) >= a.age {
		a.samples = a.samples[1:]
	}
}

// target returns the revision to compact to, or 0. sample must have been called first. byTime returns the target according to the
// timestamps of revisions, or 0.
func (a *ageRetention) target(now time.Time, byTime func() int64) int64 {
	if now.Sub(a.started) < min(startGrace, a.age/2) || now.Sub(a.chosen) < a.step() {
		return 0
	}
	a.chosen = now
	oldest := a.samples[0]
	if now.Sub(oldest.at) < a.age || len(a.samples) == 1 {
		return min(byTime(), oldest.revision)
	}
	return min(max(byTime(), oldest.revision), a.samples[1].revision)
}
