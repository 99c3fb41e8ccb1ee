package member

import (
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// A write whose quorum needs a new voter waits until that voter has all earlier entries. So before the leader promotes a learner,
// it measures the learner's lag in rounds, as in section 4.2.1 of the Raft dissertation. A round ends when the learner has the
// entries that were committed at the start of the round. The shorter the round, the fewer entries the learner still lacks.
const (
	// quickRound is the longest round of measuring a learner's lag (see above) after which the learner counts as caught up.
	quickRound = 250 * millisecond
	// On a slow network or disk, every round of measuring a learner's lag takes longer than quickRound. So a learner also counts
	// as caught up after slowRounds consecutive rounds that each took at most learner.slowRound.
	slowRounds = 8
	// unappliedMax is how many entries of a learner's log count toward its promotion although the learner has not applied them.
	// With a larger backlog, the learner could neither serve reads nor replace a voter that is removed.
	unappliedMax = 1024
)

// learner is a leader's measurement of one learner's lag. The learner is either the standby, a permanent learner, or the single
// node that is joining.
type learner struct {
	id, term  uint64
	goal      uint64 // the log index that the learner must reach to end the current round of measurement
	began     int64
	slowRound int64 // an election timeout plus twice the voters' commit latency
	steady    int   // how many consecutive rounds took at most slowRound
	until     int64 // the learner counts as caught up until this time
}

// observe ends the current round of measurement and begins the next, if the learner has reached the index l.goal. has is the
// learner's usableIndex, and commit is the leader's commit index.
func (l *learner) observe(now int64, has, commit uint64) {
	if has == 0 || has < l.goal {
		return
	}
	took := now - l.began
	l.steady++
	if took > l.slowRound {
		l.steady = 0
	}
	switch {
	case l.steady >= slowRounds:
		l.until = now + l.slowRound
	case has >= commit || took <= quickRound:
		l.until = now + quickRound
	}
	l.goal, l.began = commit, now
}

// usableIndex is how much of a learner's log counts toward its promotion.
func usableIndex(f replica.Follower) uint64 {
	if f.Applied == 0 {
		return f.Has
	}
	return min(f.Has, f.Applied+unappliedMax)
}

// caughtUp measures a learner's lag, and reports whether it is small enough for a promotion.
func (m *Member) caughtUp(id uint64) bool {
	commit, l := m.Replica.Commit(), &m.learner
	if roster.IsStandby(m.roster, id) {
		l = &m.standby
	}
	if l.id != id || l.term != m.role.Term {
		*l = learner{id: id, term: m.role.Term, goal: commit, began: m.now}
	}
	l.slowRound = int64(m.timing.Election()) + 2*m.Replica.QuorumLatency()
	for _, f := range m.Replica.Followers() {
		if f.ID == id {
			l.observe(m.now, usableIndex(f), commit)
		}
	}
	return m.now < l.until
}
