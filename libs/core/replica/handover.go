package replica

import (
	"slices"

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
	r.rn.TransferLeader(to)
}
