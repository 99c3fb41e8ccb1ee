// Package roster decides who belongs to the cluster. The roster is a part of the
// replicated state, and only entries of the log change it, one member at a time: the
// quorums before and after a change then have a node in common.
//
// A new member begins as a learner. It gets everything and counts for nothing, and is
// made a voter when it has caught up. The id of a removed member never comes back, so
// that a node which was removed and does not know it is told apart from a new one.
//
// The rules here hold whatever the nodes are doing. That a change leaves a quorum of
// nodes which answer is for the leader to see before it proposes one: package member.
package roster

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
)

// Version is the newest cluster version that this program knows.
const Version = 9

// VersionAuth is the cluster version that began users and roles.
const VersionAuth = 1

// VotersMax bounds the voters: each write waits for a majority of them.
const VotersMax = 7

// Change gives the roster after a change. What is wrong with it, and why nothing
// changes, is an *api.Error.
func Change(r *command.Roster, c *command.Change) (next *command.Roster, err error) {
	if found := c.GetFound(); found != nil {
		next, err = raise(r, found)
	} else if r.GetVersion() == 0 {
		err = api.Errorf(api.KindUnavailable, "membership changes need a newer version on every node: upgrade the other nodes first")
	} else {
		next = proto.CloneOf(r)
		err = change(next, c)
	}
	if err != nil {
		return nil, err
	}
	next.Changes = r.GetChanges() + 1
	return next, nil
}

func change(r *command.Roster, c *command.Change) error {
	switch c := c.GetChange().(type) {
	case *command.Change_Add:
		return add(r, c.Add)
	case *command.Change_Promote:
		return promote(r, c.Promote)
	case *command.Change_Remove:
		return remove(r, c.Remove)
	case *command.Change_Update:
		return update(r, c.Update)
	case *command.Change_Raise:
		return raiseVersion(r, c.Raise)
	case *command.Change_RaiseAlarm:
		return setAlarm(r, c.RaiseAlarm, true)
	case *command.Change_ClearAlarm:
		return setAlarm(r, c.ClearAlarm, false)
	}
	return api.Errorf(api.KindBadRequest, "the membership change is empty")
}

// raise begins version 1, and records the members, who were not in the state.
func raise(r, found *command.Roster) (*command.Roster, error) {
	if r.GetVersion() != 0 || found.Version != 1 {
		return nil, api.Errorf(api.KindBadRequest, "cluster version %d cannot follow %d", found.Version, r.GetVersion())
	}
	return proto.CloneOf(found), nil
}

// add takes a node in, or keeps a place for one that has no name yet.
func add(r *command.Roster, m *command.Member) error {
	name := cmp.Or(m.Name, "the node at "+m.PeerAddress)
	// From version 8 on, a standby counts neither as a joining node nor as a future voter.
	var standby *command.Member
	others := len(r.Members)
	for _, o := range r.Members {
		if r.Version >= Version8 && IsStandby(r, o.Id) {
			standby, others = o, others-1
		}
	}
	switch same := Named(r, m.Name); {
	case m.Id == 0:
		return api.Errorf(api.KindBadRequest, "a member needs an id")
	case slices.Contains(r.Removed, m.Id):
		return api.Errorf(api.KindBadRequest, "%s was removed from the cluster: it can join again with an empty data directory", name)
	case Find(r, m.Id) != nil:
		return api.Errorf(api.KindBadRequest, "%s is already a member", name)
	case same != nil:
		return api.Errorf(api.KindBadRequest, "another member already has the name %s: remove it first, or choose another name", name)
	case standby != nil && joinsAsStandby(m):
		return api.Errorf(api.KindUnavailable, "%s is the cluster's standby already: remove it first", standby.Name)
	case others > len(r.Voters):
		return api.Errorf(api.KindUnavailable, "another node is joining: try again when it has caught up")
	case others >= VotersMax:
		return api.Errorf(api.KindBadRequest, "the cluster has the maximum of %d members: remove one first", others)
	}
	i, _ := slices.BinarySearchFunc(r.Members, m, ByID)
	r.Members = slices.Insert(r.Members, i, m)
	return nil
}

func promote(r *command.Roster, id uint64) error {
	m := Find(r, id)
	switch {
	case m == nil:
		return errNoMember(id)
	case slices.Contains(r.Voters, id):
		return api.Errorf(api.KindBadRequest, "%s is already a voter", m.Name)
	case r.Version >= Version8 && len(r.Voters) >= VotersMax:
		return api.Errorf(api.KindBadRequest, "the cluster has the maximum of %d voters: remove one first", len(r.Voters))
	}
	r.Voters = append(r.Voters, id)
	slices.Sort(r.Voters)
	return nil
}

func remove(r *command.Roster, id uint64) error {
	m := Find(r, id)
	switch {
	case m == nil:
		return errNoMember(id)
	case len(r.Voters) == 1 && r.Voters[0] == id:
		return api.Errorf(api.KindBadRequest, "%s is the last voter and cannot be removed", m.Name)
	}
	r.Members = slices.DeleteFunc(r.Members, func(o *command.Member) bool { return o == m })
	r.Voters = slices.DeleteFunc(r.Voters, func(v uint64) bool { return v == id })
	r.Alarms = slices.DeleteFunc(r.Alarms, func(v uint64) bool { return v == id })
	r.Removed = append(r.Removed, id)
	return nil
}

// update replaces addresses. A member without a name gets that of the node which takes
// its place.
func update(r *command.Roster, m *command.Member) error {
	old := Find(r, m.Id)
	if old == nil {
		return errNoMember(m.Id)
	}
	if old.Name == "" && m.Name != "" {
		if Named(r, m.Name) != nil {
			return api.Errorf(api.KindBadRequest, "another member already has the name %s: remove it first, or choose another name", m.Name)
		}
		old.Name, old.Incarnation = m.Name, m.Incarnation
	}
	old.PeerAddress, old.RouteAddress, old.ClientAddress = m.PeerAddress, m.RouteAddress, m.ClientAddress
	return nil
}

func errNoMember(id uint64) error {
	return api.Errorf(api.KindNotFound, "no member has the id %016x", id)
}

// ByID orders members as they stand in a roster.
func ByID(a, b *command.Member) int { return cmp.Compare(a.Id, b.Id) }

// Find gives the member with an id, nil for none.
func Find(r *command.Roster, id uint64) *command.Member {
	for _, m := range r.GetMembers() {
		if m.Id == id {
			return m
		}
	}
	return nil
}

// IDs returns the ids of current and removed members.
func IDs(r *command.Roster) []uint64 {
	ids := slices.Clone(r.GetRemoved())
	for _, m := range r.GetMembers() {
		ids = append(ids, m.Id)
	}
	return ids
}

// Named gives the member with a name, nil for none. Places that are kept have no name.
func Named(r *command.Roster, name string) *command.Member {
	for _, m := range r.GetMembers() {
		if m.Name == name && name != "" {
			return m
		}
	}
	return nil
}

// Conf is the roster as raft knows it; nil for version 0, where the log has it.
func Conf(r *command.Roster) *raftpb.ConfState {
	if r.GetVersion() == 0 {
		return nil
	}
	conf := &raftpb.ConfState{Voters: r.Voters}
	for _, m := range r.Members {
		if !slices.Contains(r.Voters, m.Id) {
			conf.Learners = append(conf.Learners, m.Id)
		}
	}
	return conf
}

// Raft is what a change means to raft; nil where that is nothing.
func Raft(c *command.Change) *raftpb.ConfChangeV2 {
	kind, id := raftpb.ConfChangeAddLearnerNode, c.GetAdd().GetId()
	switch c := c.GetChange().(type) {
	case *command.Change_Promote:
		kind, id = raftpb.ConfChangeAddNode, c.Promote
	case *command.Change_Remove:
		kind, id = raftpb.ConfChangeRemoveNode, c.Remove
	}
	if id == 0 {
		return nil
	}
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &id}}}
}
