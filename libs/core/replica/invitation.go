package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// pendingTransfer is a leader's request to take its place, which raft has ignored because a
// change of the members is not applied yet: the promotion of this very node, for example.
// The leader would wait for an election timeout. So raft gets the request again after each
// apply, as if the network had been slower, for as long as the leader waits.
type pendingTransfer struct {
	message *raftpb.Message // nil: none
	until   int64
}

// invited takes an invitation that arrives.
func (r *Replica) invited(m *raftpb.Message) {
	r.invitation = pendingTransfer{m, r.now + int64(r.cfg.Tuning.ElectionTicks)*TickNanos}
	r.follow()
}

// follow follows the invitation, if there is one that counts.
func (r *Replica) follow() {
	m := r.invitation.message
	if m == nil {
		return
	}
	if r.now < r.invitation.until {
		r.step(m)
	}
	if s := r.rn.BasicStatus(); r.now >= r.invitation.until || s.RaftState != raft.StateFollower || s.GetTerm() != m.GetTerm() {
		r.invitation = pendingTransfer{}
	}
}
