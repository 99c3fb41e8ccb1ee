package replica

import "go.etcd.io/raft/v3/raftpb"

// notices are a leader's messages that tell a follower of a new commit index and
// of nothing else. They wait a little, since the next append carries the index as
// well; a read's quorum round tells of it by itself.
type notices struct {
	held []*raftpb.Message // at most one to each peer
	due  int64             // when they go out

	// Of a follower: see redundant.
	received     bool
	acknowledged entryID
}

// post sends a message, or keeps it as a notice or a hedge.
func (r *Replica) post(m *raftpb.Message) {
	if r.hedge.hold(m, r.now+r.cfg.Tuning.NoticeDelay) {
		return
	}
	if m.GetType() == raftpb.MsgApp {
		r.notices.take(m.GetTo()) // a newer one
		if delay := r.noticeDelay(); len(m.GetEntries()) == 0 && delay > 0 {
			r.notices.hold(m, r.now+delay)
			return
		}
	}
	r.effects.Send = append(r.effects.Send, m)
}

// noticeDelay is how long a notice waits for an append. Whoever watches at a follower waits
// for the notice, so it waits only as far as an append is likely to follow.
func (r *Replica) noticeDelay() int64 {
	switch p := &r.proposals.pacer; {
	case p.Gap() > 0:
		return r.cfg.Tuning.NoticeDelay
	case p.Busy():
		return r.cfg.Tuning.NoticeDelay / 5
	}
	return 0
}

func (n *notices) hold(m *raftpb.Message, due int64) {
	if len(n.held) == 0 {
		n.due = due
	}
	n.held = append(n.held, m)
}

// redundant reports whether a follower's response to a notice only repeats its last acknowledgement.
// If that was lost, the leader asks again after a heartbeat, without a new commit index.
func (n *notices) redundant(resp *raftpb.Message) bool {
	if resp.GetType() != raftpb.MsgAppResp {
		return false
	}
	notice, previous := n.received, n.acknowledged
	if n.received, n.acknowledged = false, (entryID{}); resp.GetReject() {
		return false
	}
	n.acknowledged = entryID{resp.GetIndex(), resp.GetTerm()}
	return notice && n.acknowledged == previous
}

// take is the notice to a peer, which then waits no more; nil if there is none.
func (n *notices) take(to uint64) *raftpb.Message {
	for i, m := range n.held {
		if m.GetTo() == to {
			n.held = append(n.held[:i], n.held[i+1:]...)
			return m
		}
	}
	return nil
}

// sendNotices sends the notices that are due.
func (r *Replica) sendNotices() {
	n := &r.notices
	if len(n.held) == 0 || r.now < n.due {
		return
	}
	r.effects.Send = append(r.effects.Send, n.held...)
	n.held = nil
}
