package badgerstore

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

var rostered = roster.Membership{Incarnation: 33, State: roster.StateMember, Roster: &command.Roster{
	Version: 1, Voters: []uint64{1}, Members: []*command.Member{{Id: 1, Name: "<node>"}}, Changes: 1,
}}

// The format changes with the first membership record, which the first release would lose.
func TestFormatFollowsTheRoster(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	s := open(t, cfg)
	version2 := rostered
	version2.Roster = &command.Roster{Version: 2, Members: rostered.Roster.Members, Uid: "00ff"}
	version3 := rostered
	version3.Roster = &command.Roster{Version: 3, Members: rostered.Roster.Members, Uid: "00ff"}
	version4 := rostered
	version4.Roster = &command.Roster{Version: 4, Members: rostered.Roster.Members, Uid: "00ff"}
	version5 := rostered
	version5.Roster = &command.Roster{Version: 5, Members: rostered.Roster.Members, Uid: "00ff"}
	version6 := rostered
	version6.Roster = &command.Roster{Version: 6, Members: rostered.Roster.Members, Uid: "00ff"}
	version8 := rostered
	version8.Roster = &command.Roster{Version: 8, Members: rostered.Roster.Members, Uid: "00ff"}
	version7 := rostered
	version7.Roster = &command.Roster{Version: 7, Members: rostered.Roster.Members, Uid: "00ff"}
	for _, c := range []struct {
		m    roster.Membership
		want string
	}{{oldMember, `{"format":2,`}, {rostered, `{"format":3,`}, {version2, `{"format":4,`}, {version3, `{"format":5,`}, {version4, `{"format":6,`}, {version5, `{"format":7,`}, {version6, `{"format":8,`}, {version7, `{"format":9,`}, {version8, `{"format":10,`}} {
		ok(t, s.SetMembership(c.m))
		raw, err := os.ReadFile(filepath.Join(cfg.Dir, "IDENTITY"))
		ok(t, err)
		if !strings.HasPrefix(string(raw), c.want) {
			t.Errorf("%s, want %s", raw, c.want)
		}
	}
	ok(t, s.Close())
	if got := open(t, cfg).Membership(); got.Roster.GetMembers()[0].Name != "<node>" {
		t.Errorf("read back as %v", got)
	}
}

// Create prepares the directory of a new member, and never removes a member's data.
func TestCreate(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Bootstrap = nil
	joined := Identity{ClusterID: 5, NodeID: 6, Name: "joined"}
	ok(t, open(t, config(cfg.Dir, nil)).Close()) // was never a member
	ok(t, Create(cfg.Dir, joined, rostered))
	if id, m := Inspect(cfg.Dir); id != joined || m.Incarnation != 33 {
		t.Errorf("%v %v", id, m)
	}
	cfg.Identity = joined
	s := open(t, cfg)
	if first, err := s.Log().FirstIndex(); err != nil || first != 1 {
		t.Errorf("the log begins at %d: %v", first, err)
	}
	if err := Create(cfg.Dir, joined, rostered); !errors.Is(err, ErrInUse) {
		t.Errorf("in use: %v", err)
	}
	ok(t, s.Close())
	if err := Create(cfg.Dir, joined, rostered); !errors.Is(err, ErrOtherNode) {
		t.Errorf("of a member: %v", err)
	}
	s = open(t, cfg)
	gone := rostered
	gone.State = roster.StateRemoved
	ok(t, errors.Join(s.SetMembership(gone), s.Close()))
	cfg.Identity.NodeID = 7
	ok(t, Create(cfg.Dir, cfg.Identity, rostered))
	ok(t, open(t, cfg).Close())
	ok(t, os.Remove(filepath.Join(cfg.Dir, "IDENTITY")))
	if err := Create(cfg.Dir, joined, rostered); err == nil {
		t.Error("a log without an identity is overwritten")
	}
}
