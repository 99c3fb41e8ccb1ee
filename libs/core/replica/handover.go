package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// HandOver asks raft to make the most up-to-date follower the leader, though not
// the node `except`. It does nothing, and returns false, on a node that does not lead,
// and where no follower answers. A leader that votes alone follows itself, if it is to
// forget what it knows of `except`.
func (r *Replica) HandOver(except uint64) bool {
	if except != 0 && r.role.Leading && len(r.voters) == 1 {
		r.resign()
		return true
	}
	to, _ := r.bestFollower(except)
	if to != 0 {
		r.transfer(to, false)
	}
	return to != 0
}

// resign ends the leadership by word of a later term, and stands for election again.
func (r *Replica) resign() {
	term := r.role.Term + 1
	r.step(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &r.cfg.ID, To: &r.cfg.ID, Term: &term})
	r.campaign = campaign{next: r.now + 1, until: r.now + campaignFor}
}

// HandOverTo asks raft to make one follower the leader. It does nothing, and
// returns false, on a node that does not lead, and where the other is no voter or
// has not been heard lately: writes would wait for it in vain. The new leader is pinned: see Pin.
func (r *Replica) HandOverTo(id uint64) bool {
	ok := r.role.Leading && id != r.cfg.ID && slices.Contains(r.voters, id) && r.heardWithin(id, r.quorumSilence())
	if ok {
		r.transfer(id, true)
	}
	return ok
}

// transfer asks raft to make a follower the leader.
func (r *Replica) transfer(to uint64, byOperator bool) {
	r.succession.chosen = 0
	if byOperator {
		r.succession.chosen = to
	}
	// The follower must sync the entries in flight, perhaps after an earlier sync, and then ask for votes.
	needs := 2 * (max(r.QuorumLatency(), r.reports.Of(to).Distance) + TickNanos)
	r.succession.transferUntil = r.now + min(needs, int64(r.cfg.Tuning.Timing.Request()))
	r.rn.TransferLeader(to)
}

// tickRaft advances raft's clock. Raft abandons a transfer after one election timeout, and the next write
// then costs the follower its election. So a transfer that is known to need longer is started again at once.
func (r *Replica) tickRaft() {
	to := r.rn.BasicStatus().LeadTransferee
	r.rn.Tick()
	if to == 0 || r.now >= r.succession.transferUntil {
		return
	}
	if st := r.rn.BasicStatus(); st.RaftState == raft.StateLeader && st.LeadTransferee == 0 && r.heardWithin(to, r.quorumSilence()) {
		r.rn.TransferLeader(to)
	}
}
