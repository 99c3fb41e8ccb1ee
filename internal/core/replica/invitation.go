package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// pendingTransfer is a leader's request that this node take over the leadership (MsgTimeoutNow). Raft ignores that request while
// a membership change, for example this node's own promotion, is not applied yet. The leader would then wait for an election
// timeout. So the request is kept, and is given to raft again each time entries have been applied, until that timeout has passed.
// To raft, that looks like network delay.
type pendingTransfer struct {
	message *raftpb.Message // nil if no transfer is pending
	until   int64
}

// invited records a MsgTimeoutNow from the leader, and passes it to raft.
func (r *Replica) invited(m *raftpb.Message) {
	r.invitation = pendingTransfer{m, r.now + int64(r.cfg.Tuning.ElectionTicks)*TickNanos}
	r.follow()
}

// follow passes the pending MsgTimeoutNow, if any, to raft. It forgets the message once the message has expired, the term has
// changed, or this node is no longer a follower.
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
