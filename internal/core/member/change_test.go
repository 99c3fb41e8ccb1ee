package member

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/replica"
)

// change asks the leader for a change of the members.
func (s *solo) change(tag string, c *command.Change) {
	p := replica.Proposal{Deadline: s.now + 1e12, Tag: tag}
	s.in.Leads = append(s.in.Leads, Request{Proposal: p, Lead: func(r Request) { s.member.Change(r, c) }})
}

func addition(id uint64, name string) *command.Change {
	return &command.Change{Change: &command.Change_Add{Add: &command.Member{Id: id, Name: name}}}
}

func TestChangeOfMembers(t *testing.T) {
	s := newSolo(t, 1)
	s.lead()
	founder := &command.Member{Id: 1, Name: "one"}
	s.change("too early", addition(2, "two"))
	s.change("found", &command.Change{Change: &command.Change_Found{Found: &command.Roster{Version: 1, Members: []*command.Member{founder}, Voters: []uint64{1}}}})
	s.step(1)
	s.settle()
	s.want("before version 1", "too early unavailable")

	s.change("two", addition(2, "two"))
	s.change("three", addition(3, "three"))
	s.step(1)
	s.want("two changes at once", "three unavailable")
	s.settle()
	s.change("promote", &command.Change{Change: &command.Change_Promote{Promote: 2}})
	s.change("remove", &command.Change{Change: &command.Change_Remove{Remove: 1}})
	s.step(1)
	s.settle()
	s.want("a learner that never answered", "promote unavailable", "remove bad_request")
	if r := s.machine.Published().Roster; len(r.Members) != 2 || len(r.Voters) != 1 {
		t.Errorf("the roster is %v", r)
	}

	// The members are those of the state, whatever the log began with.
	s.store = s.store.Restart()
	s.start()
	s.lead()
	s.settle()
	if f := s.member.Replica.Followers(); len(f) != 1 || f[0].ID != 2 || !f[0].Learner {
		t.Errorf("after a restart it leads %+v", f)
	}
}

func TestVersionRisesNoFurtherThanTheMembersSupport(t *testing.T) {
	s := newSolo(t, 1)
	s.lead()
	ready := &command.Roster{Version: 2, Members: []*command.Member{{Id: 1, Name: "one"}}, Voters: []uint64{1}}
	for range 3 {
		s.change("raise", &command.Change{Change: &command.Change_Found{Found: ready}})
		s.step(1)
		s.settle()
	}
	if version := s.machine.Published().Roster.GetVersion(); version != ready.Version {
		t.Errorf("the cluster has version %d, want %d", version, ready.Version)
	}
}
