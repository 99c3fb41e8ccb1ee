package member

import (
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// A new voter holds up every write whose quorum needs it until it has the log before that write. So
// the leader measures a learner's lag in rounds, as in section 4.2.1 of the Raft dissertation. A round
// ends when the learner has what was committed at its start. What it lacks then was written during
// the round.
const (
	// quickRound is the longest round after which a learner has caught up.
	quickRound = 250 * millisecond
	// A slow network or disk makes every round longer. slowRounds in a row, each within learner.slowRound,
	// show that the learner keeps up all the same.
	slowRounds = 8
	// unappliedMax entries count although the learner has not reported them applied. With more, it
	// could serve no reads, nor take over from a voter that is removed.
	unappliedMax = 1024
)

// learner is what a leader measures of the standby, or of the one node that joins.
type learner struct {
	id, term  uint64
	goal      uint64 // of the current round
	began     int64
	slowRound int64 // an election timeout more than the voters may need
	steady    int   // rounds in a row within slowRound
	until     int64 // it counts as caught up before this time
}

// observe takes the learner's last index and the commit index.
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
