package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// HandOver asks raft to transfer the leadership to the most up-to-date follower other than except. It does nothing, and returns
// false, if this node is not the leader or no such follower is responding.
//
// except is a node that has lost its log, or 0. If except is not 0 and this leader is the only voter, the leader steps down and
// is elected again. That makes raft forget how much of the log the node except had acknowledged.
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

// resign steps down by giving raft a message with a higher term, and then campaigns again.
func (r *Replica) resign() {
	term := r.role.Term + 1
	r.step(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: &r.cfg.ID, To: &r.cfg.ID, Term: &term})
	r.campaign = campaign{next: r.now + 1, until: r.now + campaignFor}
}

// HandOverTo asks raft to transfer the leadership to the follower that an operator has chosen. For a while, the new leader then
// does not hand over by priority: see Pin.
//
// HandOverTo does nothing, and returns false, if this node is not the leader, or if the follower is not a voter or has not
// responded recently. Writes wait during a transfer, so a transfer that cannot succeed is not started.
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
	// Estimate how long the transfer takes. The follower must sync the entries in flight, perhaps after an earlier sync, and then
	// ask for votes.
	needs := 2 * (max(r.QuorumLatency(), r.reports.Of(to).Distance) + TickNanos)
	r.succession.transferUntil = r.now + min(needs, int64(r.cfg.Tuning.Timing.Request()))
	r.rn.TransferLeader(to)
}

// tickRaft advances raft's clock. If raft abandons a leadership transfer before succession.transferUntil, and the chosen follower
// is still responding, tickRaft starts the transfer again at once.
//
// Raft abandons a transfer after one election timeout, and then accepts writes again. The next write would leave the chosen
// follower behind, so that the follower would lose its election.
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
