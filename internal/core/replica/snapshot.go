package replica

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/store"
)

// snapshotOffer is the log as raft reads it. It offers the state as it is now
// as a snapshot; the data follows apart from the message.
type snapshotOffer struct {
	store.Log
	r *Replica
}

// InitialState gives a founding member the term of the state that it starts
// from: the first election is for a later one, so that nothing is taken for an
// entry of its leader's own term that is not.
func (s snapshotOffer) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hard, _, err := s.Log.InitialState()
	if err != nil || !raft.IsEmptyHardState(hard) {
		return hard, s.r.conf, err
	}
	index := s.r.applied.index
	term := s.r.applied.term
	return &raftpb.HardState{Term: &term, Commit: &index}, s.r.conf, nil
}

// Snapshot describes the state at the last applied index. One transfer is under
// way at a time; meanwhile none is offered.
func (s snapshotOffer) Snapshot() (*raftpb.Snapshot, error) {
	if s.r.sending != nil || s.r.offered || s.r.followerReceives() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	conf := s.r.conf
	if mutant.Is(mutant.ConfOfTheLog) {
		_, conf, _ = s.Log.InitialState()
	}
	s.r.offered = true
	index, term := s.r.applied.index, s.r.applied.term
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &index, Term: &term}}, nil
}

// SnapshotReceived takes the message of a snapshot whose state the owner has
// received and verified. If raft wants it, an Append with that snapshot
// follows; if it is outdated, nothing does.
//
// A snapshot is committed state, which every later leader has. So one whose sender has lost the
// leadership meanwhile counts as the current leader's, if that is known.
func (r *Replica) SnapshotReceived(m *raftpb.Message) {
	if r.deaf(m) {
		return
	}
	if st := r.rn.BasicStatus(); m.GetTerm() < st.GetTerm() && st.RaftState == raft.StateFollower && st.Lead != raft.None {
		m = &raftpb.Message{Type: m.Type, From: &st.Lead, To: m.To, Term: new(st.GetTerm()), Snapshot: m.Snapshot}
	}
	r.step(m)
}

// SnapshotSent tells how the transfer of a snapshot to a follower ended.
func (r *Replica) SnapshotSent(to uint64, ok bool) {
	if r.sending.GetTo() == to {
		r.sending = nil
	}
	if !ok {
		r.snapshotFailed(to)
		return
	}
	r.rn.ReportSnapshot(to, raft.SnapshotFinish)
	r.resetBackoff(to)
}

// Reasons for which a snapshot that is under way stands in the way of the voters.
var (
	ErrNotLeading    = errors.New("this node no longer leads")
	ErrVoterWaits    = errors.New("a voter needs a snapshot first")
	ErrLogOutgrowing = errors.New("the log that is kept for the transfer has reached its limit: the transfer is too slow for the rate of writes")
)

// SnapshotConflict returns an error if the snapshot under way is at the voters' expense: only one is sent at
// a time, also across leaders, and its sender keeps all later entries. The owner may then abandon it.
func (r *Replica) SnapshotConflict(keep Retention) (conflict error) {
	first, err1 := r.cfg.Log.FirstIndex()
	last, err2 := r.cfg.Log.LastIndex()
	switch {
	case r.sending == nil || err1 != nil || err2 != nil || last < first:
		return nil
	case !r.role.Leading:
		return ErrNotLeading
	}
	kept := last - min(last, r.sending.GetSnapshot().GetMetadata().GetIndex())
	if keep.LagBytes > 0 && kept*(r.cfg.Log.Bytes()/(last-first+1)) > keep.LagBytes {
		return ErrLogOutgrowing
	}
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if !pr.IsLearner && pr.State != tracker.StateSnapshot && pr.Next < first && r.heardWithin(id, r.electionTimeout()) {
			conflict = ErrVoterWaits
		}
	})
	return conflict
}

// Retention says how much of the log is kept for followers.
type Retention struct {
	// Entries that every node keeps, as far as EntryBytes allows, so that another
	// node can catch up from whoever leads next.
	Entries, EntryBytes uint64
	// Bytes at most that are kept for a follower that does not answer.
	Bytes uint64
	// LagBytes is how far a follower that answers may fall behind before it needs a
	// snapshot, estimated from the average size of an entry. 0 means no limit.
	LagBytes uint64
	// StepBytes is about how much is forgotten at once: appends wait while its files are
	// removed. 0 means no limit.
	StepBytes uint64
}

// PlanTruncate is the index up to which the log may be forgotten now: nothing
// beyond the checkpoint, nothing that a snapshot under way makes needed, and
// nothing that the retention keeps for all nodes or for a follower.
func (r *Replica) PlanTruncate(keep Retention) (index uint64) {
	log := r.cfg.Log
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err1 != nil || err2 != nil || last < first {
		return 0
	}
	entries := keep.Entries
	perEntry := log.Bytes() / (last - first + 1)
	if perEntry > 0 {
		entries = min(entries, keep.EntryBytes/perEntry)
	}
	if last <= entries {
		return 0
	}
	index = min(log.Checkpoint(), r.applied.index, last-entries)
	if mutant.Is(mutant.TruncateBeyondCheckpoint) {
		index = min(r.applied.index, last-entries)
	}
	if r.sending != nil {
		index = min(index, r.sending.GetSnapshot().GetMetadata().GetIndex())
	}
	if keep.StepBytes > 0 && perEntry > 0 {
		index = min(index, first+keep.StepBytes/perEntry)
	}
	timeout := absentTimeouts * r.electionTimeout()
	withinLag := func(has uint64) bool { return keep.LagBytes == 0 || (last-min(has, last))*perEntry <= keep.LagBytes }
	for _, h := range []logHold{r.holds.leader, r.holds.follower} {
		if has := h.since(r.now - timeout); has != 0 && has+1 >= first && withinLag(has) {
			index = min(index, has)
		}
	}
	if r.rn.BasicStatus().RaftState != raft.StateLeader {
		return index
	}
	pinnable := log.Bytes() <= keep.Bytes
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		has := logEnd(pr)
		servable := has+1 >= first // if not, it needs a snapshot anyway
		catchingUp := r.heardWithin(id, timeout) && withinLag(has)
		if id != r.cfg.ID && servable && (catchingUp || pinnable) {
			if pr.Match == 0 { // has is only raft's guess, and one missing entry would cost a snapshot
				has = first - 1
			}
			index = min(index, has)
		}
	})
	return index
}
