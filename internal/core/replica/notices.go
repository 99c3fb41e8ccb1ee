package replica

import "go.etcd.io/raft/v3/raftpb"

// notices are a leader's messages that tell a follower of a new commit index and
// of nothing else. Watchers at the follower wait for them, so they are sent at once. Only while the cluster is
// saturated, and the pacer leaves a gap between entries, do they wait for the next append, which carries the index as
// well. A read's quorum round tells of the index by itself.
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
		if len(m.GetEntries()) == 0 && r.proposals.pacer.Gap() > 0 {
			r.notices.hold(m, r.now+r.cfg.Tuning.NoticeDelay)
			return
		}
	}
	r.effects.Send = append(r.effects.Send, m)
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
