package cluster

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A node goes by its data once that knows the members, and its --peers may be outdated. Those
// of another cluster are recognised.
func TestView(t *testing.T) {
	dir := t.TempDir()
	founded := Options{Name: "a", Peers: []Peer{{"a", "h:1"}, {"b", "h:2"}, {"c", "h:3"}}}
	r := &command.Roster{Version: 1, Changes: 7, Members: []*command.Member{{Id: 1, Name: "a"}, {Id: 4, Name: "d"}, {Id: 5, Name: "e"}}}
	id := badgerstore.Identity{ClusterID: ID(founded.Peers, ""), NodeID: 1, Name: "a"}
	must.OK(t, badgerstore.Create(dir, id, roster.Membership{Incarnation: 1, State: roster.StateMember, Roster: r, Token: DefaultToken}))
	for name, c := range map[string]struct {
		token string
		peers []Peer
		same  bool
	}{
		"as it was founded":   {"", founded.Peers, true},
		"without peers":       {"", nil, true},
		"the members of now":  {DefaultToken, []Peer{{"a", "h:1"}, {"d", "h:4"}, {"e", "h:5"}}, true},
		"another cluster's":   {"", []Peer{{"a", "h:1"}, {"x", "h:4"}, {"y", "h:5"}}, false},
		"with another token":  {"other", founded.Peers, false},
		"no peers, its token": {"other", nil, false},
	} {
		s := NewView(Options{Name: "a", DataDir: dir, Peers: c.peers, Token: c.token})
		if (s.ClusterID == id.ClusterID) != c.same || s.NodeID != 1 || len(s.Others()) != 2 {
			t.Errorf("%s: cluster %x, node %x with %v", name, s.ClusterID, s.NodeID, s.Others())
		}
	}
}

// The others have forgotten a change of the members with this node's last writes. Those
// whom they tell count, and in a cluster that knows none yet, the founders.
func TestForgottenMembers(t *testing.T) {
	founders := map[uint64]uint64{1: 11, 2: 22, 3: 33}
	member := func(id uint64) *command.Member { return &command.Member{Id: id} }
	mine := &command.Roster{
		Version: 1, Changes: 7, Voters: []uint64{1, 2, 4}, Removed: []uint64{3},
		Members: []*command.Member{member(1), member(2), member(4)},
	}
	for name, theirs := range map[string]*command.Roster{
		"founders": nil,
		"members":  {Version: 1, Changes: 6, Voters: []uint64{1, 2, 3}, Members: []*command.Member{member(1), member(2), member(3)}},
	} {
		s := &View{NodeID: 1}
		s.known.Store(mine)
		s.Forget(founders)
		reply := func(term uint64, leads bool) roster.HelloReply {
			return roster.HelloReply{Incarnation: 1, State: roster.StateMember, Founders: founders, Roster: theirs, Term: term, Leading: leads}
		}
		self := roster.Self{ID: 1, Incarnation: 12, Damaged: true, Roster: s.Roster()}
		d := roster.DecideJoin(self, map[uint64]roster.HelloReply{2: reply(5, true), 3: reply(5, false)}, roster.Since{})
		d = roster.DecideJoin(self, map[uint64]roster.HelloReply{2: reply(6, false), 3: reply(6, true)}, d.Since)
		m := s.Annotate(d.Membership)
		if d.Outcome != roster.Begin || m.Roster.GetChanges() != theirs.GetChanges() {
			t.Errorf("%s: outcome %d, with the members %v", name, d.Outcome, m.Roster)
		}
		if boot := s.StoreConfig().Bootstrap; boot == nil || !slices.Equal(boot.GetConfState().GetVoters(), []uint64{1, 2, 3}) {
			t.Errorf("%s: it begins with %v", name, boot)
		}
	}
}

// A cluster that one of --peers has founded alone has no other member, whatever --peers says.
// It is the same cluster.
func TestFoundedAlone(t *testing.T) {
	cfg := Options{Name: "a", DataDir: t.TempDir(), Peers: []Peer{{"a", "h:1"}, {"b", "h:2"}, {"c", "h:3"}}}
	all := NewView(cfg)
	if len(all.Others()) != 2 {
		t.Fatalf("before it is founded, the others are %v", all.Others())
	}
	must.OK(t, badgerstore.Create(cfg.DataDir, all.Identity, roster.Membership{Incarnation: 5, State: roster.StateMember, Founders: map[uint64]uint64{all.NodeID: 5}}))
	if s := NewView(cfg); !s.Alone() || !s.Admitted || s.ClusterID != all.ClusterID {
		t.Errorf("the members are %v", s.Roster())
	}
}
