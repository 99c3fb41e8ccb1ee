package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// confChangeBarrier keeps a change of the members from taking effect, here or elsewhere, before
// it is on this disk that the change is committed. Otherwise a leader could start again
// with the members of before, and wait for the vote of one that was removed and is gone.
type confChangeBarrier struct {
	known uint64 // the commit index on the disk
	// first and last are where the log may have changes that are not known to be
	// committed; there are none if last is known.
	first, last uint64
	held        *ApplyTask // begins with such a change
}

// append takes an entry that is about to be written, in the place of all behind it.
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

// covers reports whether a commit index includes a membership change that is not committed on the disk.
func (s *confChangeBarrier) covers(commit uint64) bool { return s.known < s.last && commit >= s.first }

// discreet is a commit index as others may hear of it.
func (s *confChangeBarrier) discreet(commit *uint64) *uint64 {
	if commit == nil || !s.covers(*commit) {
		return commit
	}
	before := s.first - 1
	return &before
}

// take gives a task back unless it has to wait.
func (s *confChangeBarrier) take(t *ApplyTask) *ApplyTask {
	if s.held != nil {
		s.held.Entries = append(s.held.Entries, t.Entries...)
		s.held.response = append(s.held.response, t.response...)
		return nil
	}
	s.held = t
	return s.release()
}

// release gives what was held once all changes in it are known.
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

// drop gives what was held.
func (s *confChangeBarrier) drop() (t *ApplyTask) {
	t, s.held = s.held, nil
	return t
}

// settle records that a commit index is on the disk. A leader sends it to the followers at once, above all to
// those that a change removes: it will not contact them afterwards.
func (r *Replica) settle(commit uint64) {
	s := &r.settling
	announce := s.covers(commit)
	s.known = max(s.known, commit)
	s.first = max(s.first, s.known+1)
	if st := r.rn.BasicStatus(); announce && st.RaftState == raft.StateLeader {
		r.sendHeartbeats(st.GetTerm())
	}
}

// sendHeartbeats sends a leader's heartbeats ahead of their time, with the commit index that is on its disk.
func (r *Replica) sendHeartbeats(term uint64) {
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != r.cfg.ID {
			commit := min(pr.Match, r.settling.known)
			r.effects.Send = append(r.effects.Send, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &r.cfg.ID, To: &id, Term: &term, Commit: &commit})
		}
	})
}
