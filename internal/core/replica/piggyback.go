package replica

import "go.etcd.io/raft/v3/raftpb"

// piggyback is the replica's own data in raft's messages. It travels in fields that raft does not use in messages of that type. A
// zero value is not sent. A release that predates a row of the following table ignores that field.
//
//	message           field       data
//	MsgVoteResp       Vote        clock
//	MsgHeartbeat      Index       hold
//	MsgHeartbeatResp  Vote        clock
//	                  Index       hold
//	                  Commit      applied
//	                  LogTerm     offer.reaches
//	                  Reject      offer.fanOut, also if false
//	                  RejectHint  offer.priority
//	MsgTimeoutNow     Vote        chosen, as the receiver's id
//
// The table is a wire format: nodes of different releases exchange it. The receiver clears these fields, so raft never sees their
// values. Before upgrading raft, check that it has not begun to use one of these fields itself, or to send messages of the type
// msgReport to peers.
type piggyback struct {
	clock   int64  // the sender's wall clock; votes carry it so that a new leader knows the clocks of a majority at once
	hold    uint64 // the index after which the log must be kept: see logHolds
	applied uint64 // a learner's applied index
	offer   offer  // the sender's offer to take over the leadership; absent if offer.reaches is 0
	chosen  bool   // an operator has chosen the receiver as the new leader
}

// msgReport is the type of the messages whose Context is a latencyReport. Raft never sends
// that type to a peer.
const msgReport = raftpb.MsgBeat

// putInto writes into m the fields of p that a message of m's type carries.
func (p piggyback) putInto(m *raftpb.Message) {
	put := func(field **uint64, value uint64) {
		if value != 0 {
			*field = new(value)
		}
	}
	switch m.GetType() {
	case raftpb.MsgVoteResp:
		put(&m.Vote, uint64(p.clock))
	case raftpb.MsgHeartbeat:
		put(&m.Index, p.hold)
	case raftpb.MsgHeartbeatResp:
		put(&m.Vote, uint64(p.clock))
		put(&m.Index, p.hold)
		put(&m.Commit, p.applied)
		if p.offer.reaches > 0 {
			m.LogTerm, m.Reject = new(p.offer.reaches), new(p.offer.fanOut)
			put(&m.RejectHint, p.offer.priority)
		}
	case raftpb.MsgTimeoutNow:
		if p.chosen {
			put(&m.Vote, m.GetTo())
		}
	}
}

// takePiggyback decodes what a message carries, and clears those fields.
func takePiggyback(m *raftpb.Message) (p piggyback) {
	switch m.GetType() {
	case raftpb.MsgVoteResp:
		p.clock = int64(takeField(&m.Vote))
	case raftpb.MsgHeartbeat:
		p.hold = takeField(&m.Index)
	case raftpb.MsgHeartbeatResp:
		p.clock, p.hold, p.applied = int64(takeField(&m.Vote)), takeField(&m.Index), takeField(&m.Commit)
		p.offer = offer{reaches: takeField(&m.LogTerm), fanOut: takeField(&m.Reject), priority: takeField(&m.RejectHint)}
	case raftpb.MsgTimeoutNow:
		p.chosen = takeField(&m.Vote) != 0
	}
	return p
}

func takeField[T any](field **T) (value T) {
	if *field != nil {
		value = **field
	}
	*field = nil
	return value
}

// addPiggyback adds this node's data to an outgoing message.
func (r *Replica) addPiggyback(m *raftpb.Message) {
	var p piggyback
	switch m.GetType() {
	case raftpb.MsgVoteResp:
		p.clock = max(r.cfg.WallClock(), 1)
	case raftpb.MsgHeartbeat:
		p.hold = r.holds.announced
	case raftpb.MsgHeartbeatResp:
		p = piggyback{clock: max(r.cfg.WallClock(), 1), hold: r.holds.receiving, applied: r.appliedAsLearner(), offer: r.nextOffer()}
	case raftpb.MsgTimeoutNow:
		p.chosen = m.GetTo() == r.succession.chosen
	}
	p.putInto(m)
}

// readPiggyback records a peer's data, and removes the data from the message before raft sees it.
func (r *Replica) readPiggyback(m *raftpb.Message) {
	p, from := takePiggyback(m), m.GetFrom()
	if p.clock > 0 {
		r.clock.Heard(from, p.clock, r.now)
	}
	if p.chosen {
		r.pin(m.GetTerm() + 1)
	}
	switch m.GetType() {
	case raftpb.MsgHeartbeat:
		r.holds.leader.heard(p.hold, r.now)
	case raftpb.MsgHeartbeatResp:
		r.holds.follower.heard(p.hold, r.now)
		r.appliedBy[from] = p.applied
		if p.offer.reaches > 0 {
			r.succession.offers[from] = p.offer
		} else {
			delete(r.succession.offers, from)
		}
	}
}
