package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A learner copies the log much faster than it applies it, so its heartbeat responses carry its applied
// index. They use the field Commit, which raft does not read in them, and earlier releases ignore.

// addApplied adds a learner's applied index to an outgoing message.
func (r *Replica) addApplied(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeatResp && !slices.Contains(r.voters, r.cfg.ID) {
		m.Commit = new(max(r.applied.index, 1))
	}
}

// readApplied records the applied index in a peer's message.
func (r *Replica) readApplied(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeatResp {
		r.appliedBy[m.GetFrom()] = m.GetCommit()
	}
}

// appliedOf returns Follower.Applied.
func (r *Replica) appliedOf(id uint64) uint64 {
	if index, reported := r.appliedBy[id]; reported {
		return index
	}
	return 1
}
