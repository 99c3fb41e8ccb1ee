package roster

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// Version is the newest cluster version that users get. See Unreleased for the next one.
const Version = 11

// OldestServed is the lowest cluster version at which a node serves clients. The state machine applies the log of every version.
const OldestServed = 10

// VersionAuth is the cluster version that introduced users and roles.
const VersionAuth = 1

// VotersMax bounds the number of voters, because each write waits for a majority of them.
const VotersMax = 7

// Change returns the roster after a change. r is not modified. If the change is not valid, the error is an *api.Error.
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

// raise moves the cluster from version 0 to version 1. It records the members in the roster, because version 0 does not keep them
// in the state.
func raise(r, found *command.Roster) (*command.Roster, error) {
	if r.GetVersion() != 0 || found.Version != 1 {
		return nil, api.Errorf(api.KindBadRequest, "cluster version %d cannot follow %d", found.Version, r.GetVersion())
	}
	return proto.CloneOf(found), nil
}

// add adds a member as a learner. A member without a name reserves a place for a node that has yet to join.
func add(r *command.Roster, m *command.Member) error {
	name := cmp.Or(m.Name, "the node at "+m.PeerAddress)
	// From version 8 on, a standby counts neither as a joining node nor as a future voter.
	var standby *command.Member
	others := len(r.Members)
	for _, o := range r.Members {
		if capability.JoinBesideStandby.In(r) && IsStandby(r, o.Id) {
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
	case capability.JoinBesideStandby.In(r) && len(r.Voters) >= VotersMax:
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

// update replaces a member's addresses. A member without a name is a reserved place: it also gets the name and incarnation of the
// node that takes that place.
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

// ByID orders members by their id, which is their order in a roster.
func ByID(a, b *command.Member) int { return cmp.Compare(a.Id, b.Id) }

// Find returns the member with an id, or nil.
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

// Named returns the member with the given name, or nil. It never returns a member that only reserves a place for a future node,
// and so has no name.
func Named(r *command.Roster, name string) *command.Member {
	for _, m := range r.GetMembers() {
		if m.Name == name && name != "" {
			return m
		}
	}
	return nil
}

// Conf converts the roster to raft's configuration. It returns nil for cluster version 0, which keeps the configuration in the
// log.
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

// Raft returns the raft configuration change that corresponds to a roster change, or nil if raft's configuration stays the same.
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
