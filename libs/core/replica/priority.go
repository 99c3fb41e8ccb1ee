package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// A leader hands over to a voter with a higher Config.Priority. Priorities play no part in elections,
// so they cannot delay one.
//
// A follower offers to lead in its heartbeat responses: RejectHint has its priority, LogTerm has the
// number of voters that it reaches, and Reject is set if it reaches a fan-out. A MsgTimeoutNow with Vote
// set says that an operator has chosen the new leader. Raft does not read these fields in these messages,
// and earlier releases ignore them.

// priorityPauseFactor times Tuning.PriorityWait is how long an operator's choice of a leader holds, and
// is the longest time between two transfers by priority.
const priorityPauseFactor = 60

// candidacy is a follower's side of priorities.
type candidacy struct {
	// reaches is the number of voters that this node reaches, itself included. It is 0 while the node is not fit to lead.
	reaches int
	// fanOut is whether this node has a route to a fan-out.
	fanOut bool
	// Since steadySince, the node has been fit to lead and has responded to heartbeats without a break.
	// respondedAt is the time of the newest response.
	steadySince, respondedAt int64
}

// succession is a leader's side of priorities.
type succession struct {
	// offers has the newest offer of each follower that offers to lead.
	offers map[uint64]offer
	// No transfer by priority starts before notBefore. pause is the time from the previous one until then.
	notBefore, pause int64
	// chosen is the node to which an operator has asked this leader to hand over, or 0.
	chosen uint64
	// An operator has chosen this node as the leader of pinnedTerm. That holds until pinnedUntil.
	pinnedTerm  uint64
	pinnedUntil int64
}

type offer struct {
	priority, reaches uint64
	fanOut            bool
}

// commitMark is the commit index as of the last two heartbeat periods. Under load, no follower is ever
// at the commit index, so a node counts as caught up if it has reached the older one.
type commitMark struct{ older, newer uint64 }

// SetFitness reports how many voters this node reaches, itself included, or 0 if it should not lead: for
// example, because it is stopping or has no space. A node with a priority offers to lead only after it
// has been fit for Tuning.PriorityWait.
func (r *Replica) SetFitness(reaches int) {
	if r.candidacy.reaches == 0 {
		r.candidacy.steadySince = r.now
	}
	r.candidacy.reaches = reaches
}

// SetFanOutRoute reports whether this node has a route to a fan-out. A leader that has one does not hand
// over by priority to a node that has none, because nobody would publish that node's events.
func (r *Replica) SetFanOutRoute(routed bool) { r.candidacy.fanOut = routed }

// Pin keeps this leader from handing over by priority for a while, because an operator has chosen it.
func (r *Replica) Pin() { r.pin(r.role.Term) }

func (r *Replica) pin(term uint64) {
	r.succession.pinnedTerm = term
	r.succession.pinnedUntil = r.now + priorityPauseFactor*r.cfg.Tuning.PriorityWait
}

// addPriority adds this node's offer, or an operator's choice, to an outgoing message.
func (r *Replica) addPriority(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow && m.GetTo() == r.succession.chosen:
		m.Vote = new(m.GetTo())
	case m.GetType() == raftpb.MsgHeartbeatResp && r.cfg.Priority > 0:
		c := &r.candidacy
		if r.now-c.respondedAt > r.electionTimeout() {
			c.steadySince = r.now // it was paused, cut off, or the leader
		}
		c.respondedAt = r.now
		steady := c.reaches > 0 && r.now-c.steadySince >= r.cfg.Tuning.PriorityWait
		if steady && !r.cfg.Replaced && r.applied.index >= r.commitMark.older {
			m.RejectHint, m.LogTerm, m.Reject = new(r.cfg.Priority), new(uint64(c.reaches)), new(c.fanOut)
		}
	}
}

// readPriority records the offer, or an operator's choice, in a peer's message.
func (r *Replica) readPriority(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow && m.GetVote() != 0:
		r.pin(m.GetTerm() + 1)
	case m.GetType() != raftpb.MsgHeartbeatResp:
	case m.GetRejectHint() > r.cfg.Priority:
		r.succession.offers[m.GetFrom()] = offer{m.GetRejectHint(), m.GetLogTerm(), m.GetReject()}
	default:
		delete(r.succession.offers, m.GetFrom())
	}
}

// checkPriorities runs once per heartbeat period, and starts a transfer if one is due. The pause after a
// transfer doubles each time, so a node that keeps failing as the leader is soon tried only rarely.
func (r *Replica) checkPriorities() {
	r.commitMark = commitMark{older: r.commitMark.newer, newer: r.Commit()}
	s := &r.succession
	if !r.role.Leading {
		clear(s.offers)
	}
	pinned := s.pinnedTerm == r.role.Term && r.now < s.pinnedUntil
	if len(s.offers) == 0 || pinned || r.now < s.notBefore || !r.role.Serving || r.changing || r.sending != nil {
		return
	}
	to := r.preferredFollower()
	if to == 0 {
		return
	}
	wait := r.cfg.Tuning.PriorityWait
	longest := priorityPauseFactor * wait
	if r.now-s.notBefore > longest {
		s.pause = 0 // the previous transfer has lasted
	}
	s.pause = min(max(2*s.pause, wait), longest)
	s.notBefore = r.now + s.pause
	r.cfg.Logger.Warningf("transferring leadership to the node with leader priority %d", s.offers[to].priority)
	r.transfer(to, false)
}

// preferredFollower returns the voter with the highest priority among those that can take over at
// once and are as well connected as this leader. It returns 0 if there is none.
func (r *Replica) preferredFollower() (best uint64) {
	heard := func(id uint64) bool { return r.heardWithin(id, r.cfg.Tuning.QuorumSilence) }
	reaches := uint64(1)
	for _, id := range r.voters {
		if id != r.cfg.ID && heard(id) {
			reaches++
		}
	}
	offers := r.succession.offers
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		caughtUp := pr.State == tracker.StateReplicate && pr.Match >= r.commitMark.older
		connected := offers[id].reaches >= reaches && (offers[id].fanOut || !r.candidacy.fanOut)
		if offers[id].priority > offers[best].priority && connected && !pr.IsLearner && caughtUp && heard(id) {
			best = id
		}
	})
	return best
}

// transfer asks raft to make a follower the leader.
func (r *Replica) transfer(to uint64, byOperator bool) {
	r.succession.chosen = 0
	if byOperator {
		r.succession.chosen = to
	}
	r.rn.TransferLeader(to)
}
