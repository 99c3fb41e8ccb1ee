package replica

import "go.etcd.io/raft/v3/raftpb"

// notices are a leader's messages that tell a follower of a new commit index and
// of nothing else. They wait a little, since the next append carries the index as
// well; a read's quorum round tells of it by itself.
type notices struct {
	held []*raftpb.Message // at most one to each peer
	due  int64             // when they go out
}

// post sends a message, or keeps it as a notice or a hedge.
func (r *Replica) post(m *raftpb.Message) {
	if r.hedge.hold(m, r.now+r.cfg.Tuning.NoticeDelay) {
		return
	}
	if m.GetType() == raftpb.MsgApp {
		r.notices.take(m.GetTo()) // a newer one
		if len(m.GetEntries()) == 0 {
			if len(r.notices.held) == 0 {
				r.notices.due = r.now + r.noticeDelay()
			}
			r.notices.held = append(r.notices.held, m)
			return
		}
	}
	r.effects.Send = append(r.effects.Send, m)
}

// noticeDelay is how long a notice waits for an append. A writer who is alone may
// not write again soon, and whoever watches at a follower waits for the notice.
func (r *Replica) noticeDelay() int64 {
	if r.proposals.batch.want > 1 {
		return r.cfg.Tuning.NoticeDelay
	}
	return r.cfg.Tuning.NoticeDelay / 5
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
	if !r.disk.silent {
		r.effects.Send = append(r.effects.Send, n.held...)
	}
	n.held = nil
}
