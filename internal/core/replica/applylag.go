package replica

import "slices"

// appliedAsLearner returns this node's applied index, at least 1, if the node is a learner, and 0 if it is a voter. A learner
// copies the log much faster than it applies it, so it reports its applied index in its heartbeat responses: see piggyback.
func (r *Replica) appliedAsLearner() uint64 {
	if slices.Contains(r.voters, r.cfg.ID) {
		return 0
	}
	return max(r.applied.index, 1)
}

// appliedOf returns the applied index that a follower has reported, or 1 if it has not reported yet. See Follower.Applied.
func (r *Replica) appliedOf(id uint64) uint64 {
	if index, reported := r.appliedBy[id]; reported {
		return index
	}
	return 1
}
