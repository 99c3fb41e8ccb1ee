package replica

import "go.etcd.io/raft/v3/raftpb"

// unanswered has, for each follower, the term and index of the last append message with entries that was sent to it. The element
// is removed when the follower answers any append.
//
// While raft probes a follower's log, it sends the same entries again after every heartbeat response. A follower with a slow disk
// or link would get many copies before it can acknowledge the first. So repeated appends are sent without their entries. If the
// first copy was lost, the follower's answer to an empty append makes raft send the entries again.
type unanswered map[uint64]entryID

// sending removes the entries from an append that repeats an unanswered one.
func (u unanswered) sending(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
		return
	}
	id := entryID{m.GetIndex(), m.GetTerm()}
	if u[m.GetTo()] == id {
		// The commit index is lowered too, because a follower of release 0.4 does not answer an empty append whose commit index
		// is beyond its own.
		m.Entries, m.Commit = nil, new(min(m.GetCommit(), m.GetIndex()))
	}
	u[m.GetTo()] = id
}

func (u unanswered) received(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgAppResp {
		delete(u, m.GetFrom())
	}
}
