package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// confChangeBarrier keeps a membership change from taking effect, on this node or on its followers, until a commit index that
// includes the change is durable on this node's disk. Otherwise a leader could restart with the old membership, and wait for the
// vote of a member that has been removed and no longer exists.
type confChangeBarrier struct {
	known uint64 // the commit index on the disk
	// first and last bound the log indexes that may hold membership changes beyond the commit index on the disk. There is no such
	// change if last is at most known.
	first, last uint64
	held        *ApplyTask // committed entries that are not applied yet, because they include a membership change beyond known
}

// append records an entry that is about to be written to the log. The entry replaces all entries from its index on.
func (s *confChangeBarrier) append(e *raftpb.Entry) {
	s.last = min(s.last, e.GetIndex()-1)
	if e.GetType() != raftpb.EntryConfChangeV2 {
		return
	}
	if s.known >= s.last {
		s.first = e.GetIndex()
	}
	s.last = e.GetIndex()
}

// covers reports whether commit includes a membership change that the commit index on the disk does not include yet.
func (s *confChangeBarrier) covers(commit uint64) bool { return s.known < s.last && commit >= s.first }

// discreet returns the commit index that may be sent to peers. It stops short of the first membership change that the commit
// index on the disk does not include yet.
func (s *confChangeBarrier) discreet(commit *uint64) *uint64 {
	if commit == nil || !s.covers(*commit) {
		return commit
	}
	before := s.first - 1
	return &before
}

// take returns the task if its entries may be applied now. Otherwise the barrier keeps those entries, after any that it already
// holds, and take returns nil.
func (s *confChangeBarrier) take(t *ApplyTask) *ApplyTask {
	if s.held != nil {
		s.held.Entries = append(s.held.Entries, t.Entries...)
		s.held.response = append(s.held.response, t.response...)
		return nil
	}
	s.held = t
	return s.release()
}

// release returns the held task once the commit index on the disk includes all membership changes in it, and nil until then.
func (s *confChangeBarrier) release() *ApplyTask {
	if s.held != nil {
		for _, c := range s.held.Entries {
			if c.Entry.GetType() == raftpb.EntryConfChangeV2 && c.Entry.GetIndex() > s.known {
				return nil
			}
		}
	}
	return s.drop()
}

// drop returns the held task, if any, without further checks, and stops holding it.
func (s *confChangeBarrier) drop() (t *ApplyTask) {
	t, s.held = s.held, nil
	return t
}

// settle records that a commit index is durable on the disk. If that index includes a new membership change, a leader sends the
// index to the followers at once. This matters most for the followers that the change removes, because the leader will not
// contact them afterwards.
func (r *Replica) settle(commit uint64) {
	s := &r.settling
	announce := s.covers(commit)
	s.known = max(s.known, commit)
	s.first = max(s.first, s.known+1)
	if st := r.rn.BasicStatus(); announce && st.RaftState == raft.StateLeader {
		r.sendHeartbeats(st.GetTerm())
	}
}

// sendHeartbeats sends a leader's heartbeats immediately, without waiting for raft's timer. Each carries the commit index that is
// on the leader's disk, or the last index that the follower is known to have, if that is lower.
func (r *Replica) sendHeartbeats(term uint64) {
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != r.cfg.ID {
			commit := min(pr.Match, r.settling.known)
			r.effects.Send = append(r.effects.Send, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &r.cfg.ID, To: &id, Term: &term, Commit: &commit})
		}
	})
}
