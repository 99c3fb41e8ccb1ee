package replica

import (
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
)

// Payload returns the encoded commands of a log entry. For a membership entry, it also returns the configuration change that
// takes effect if the state machine accepts the commands. Otherwise change is nil.
func Payload(e *raftpb.Entry) (commands []byte, change *raftpb.ConfChangeV2, err error) {
	switch e.GetType() {
	case raftpb.EntryNormal:
		return e.GetData(), nil, nil
	case raftpb.EntryConfChangeV2:
		change = &raftpb.ConfChangeV2{}
		if err := proto.Unmarshal(e.GetData(), change); err != nil {
			return nil, nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
		}
		return change.GetContext(), change, nil
	}
	return nil, nil, fmt.Errorf("entry %d has type %s, which this version does not support: upgrade it", e.GetIndex(), e.GetType())
}

// configure adopts conf, the membership as of the last applied entry.
func (r *Replica) configure(conf *raftpb.ConfState) {
	r.conf = conf
	last := r.quorum.last
	r.voters = slices.Clone(conf.GetVoters())
	r.reports.SetVoters(r.cfg.ID, r.voters)
	r.quorum = newQuorum(r.cfg.ID, r.voters)
	maps.Copy(r.quorum.last, last)
}

// change passes to raft the membership changes that the state machine has accepted while it applied t.
func (r *Replica) change(t *ApplyTask) {
	for _, cc := range t.Changes {
		r.configure(r.rn.ApplyConfChange(cc))
	}
	for _, c := range t.Entries {
		if c.Entry.GetType() == raftpb.EntryConfChangeV2 {
			r.changing = false
		}
	}
}

// ProposeChange proposes a membership command, together with the corresponding raft configuration change, in an entry of its own.
// It returns false if another change is in progress, or if this node is not a serving leader.
func (r *Replica) ProposeChange(p Proposal, change *raftpb.ConfChangeV2) (ok bool) {
	if !r.role.Serving || r.changing {
		return false
	}
	q := &r.proposals
	g := &group{sequence: q.sequence, term: r.role.Term, began: r.now, bytes: len(p.Command), proposals: []Proposal{p}}
	h := command.Header{Origin: q.origin, Sequence: g.sequence, Time: r.Time(), Count: 1}
	change.Context = command.Append(nil, h, [][]byte{p.Command})
	if r.rn.ProposeConfChange(change) != nil {
		return false
	}
	q.sequence++
	q.proposed = append(q.proposed, g)
	r.changing = true
	return true
}

// Follower is what a leader knows of another member.
type Follower struct {
	ID      uint64
	Learner bool
	// Heard is when the leader last received a message from the follower. Has is the last index at which the follower's log is
	// known to match the leader's.
	Heard int64
	Has   uint64
	// Applied is the applied index that a learner has reported last, or 1 before its first heartbeat response. Voters report 0.
	Applied uint64
}

// Followers returns the other members as this leader sees them. It returns nil on a node that is not the leader.
func (r *Replica) Followers() (all []Follower) {
	if r.rn.BasicStatus().RaftState != raft.StateLeader {
		return nil
	}
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != r.cfg.ID {
			all = append(all, Follower{ID: id, Learner: pr.IsLearner, Heard: r.quorum.last[id], Has: pr.Match, Applied: r.appliedOf(id)})
		}
	})
	return all
}
