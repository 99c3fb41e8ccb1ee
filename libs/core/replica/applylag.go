package replica

import "slices"

// appliedAsLearner returns a learner's applied index, and 0 on a voter. A learner copies the log much
// faster than it applies it, so its heartbeat responses carry that index: see piggyback.
func (r *Replica) appliedAsLearner() uint64 {
	if slices.Contains(r.voters, r.cfg.ID) {
		return 0
	}
	return max(r.applied.index, 1)
}

// appliedOf returns Follower.Applied.
func (r *Replica) appliedOf(id uint64) uint64 {
	if index, reported := r.appliedBy[id]; reported {
		return index
	}
	return 1
}
