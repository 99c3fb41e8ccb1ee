package roster

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
)

const d, e = 4, 5 // nodes that joined later

// after is the roster after a number of changes.
func after(changes uint64, voters, learners, removed []uint64) *command.Roster {
	r := &command.Roster{Version: 1, Changes: changes, Voters: voters, Removed: removed}
	for _, id := range append(append([]uint64{}, voters...), learners...) {
		r.Members = append(r.Members, &command.Member{Id: id})
	}
	return r
}

// knows is the reply of a member.
func knows(r *command.Roster, term uint64, leading bool) HelloReply {
	return HelloReply{Incarnation: 7, State: StateMember, Roster: r, Term: term, Leading: leading}
}

// Node b has lost its disk, and knows the founders a, b and c. The others know better.
func TestMembersHaveChanged(t *testing.T) {
	type replies = map[uint64]HelloReply
	type step struct {
		replies replies
		after   uint64 // the term to be waited for
		want    JoinOutcome
	}
	replaced := after(4, []uint64{a, b, d}, nil, []uint64{c})
	more := after(6, []uint64{a, b, d, e}, nil, []uint64{c})
	learner := after(5, []uint64{a}, []uint64{b}, []uint64{c})
	without := after(5, []uint64{a, d}, nil, []uint64{b, c})
	before := after(2, []uint64{a, c, d}, nil, nil) // b is to come
	for name, in := range map[string]struct {
		damaged bool
		steps   []step
	}{
		"another is in the place of a founder": {false, []step{
			{replies{a: knows(replaced, 5, false), d: knows(replaced, 5, true)}, 5, WaitLeader},
			{replies{a: knows(replaced, 6, true)}, 0, Begin},
		}},
		"a removed node tells nothing": {false, []step{
			{replies{a: knows(replaced, 5, false), c: knows(before, 90, true)}, 0, WaitLeader},
			{replies{a: knows(replaced, 5, false), c: knows(before, 90, true), d: knows(replaced, 5, true)}, 5, WaitLeader},
			{replies{c: knows(before, 90, true)}, 5, WaitLeader},
			{replies{d: knows(replaced, 6, true)}, 0, Begin},
		}},
		"a learner": {false, []step{
			{replies{a: knows(learner, 5, true)}, 5, WaitLeader},
			{replies{a: knows(learner, 6, true)}, 0, Begin},
		}},
		"a leader that does not know all changes yet": {false, []step{
			{replies{a: knows(more, 5, false), d: knows(more, 5, true), e: knows(more, 5, false)}, 5, WaitLeader},
			{replies{a: knows(more, 6, false), d: knows(replaced, 6, true)}, 5, WaitLeader},
			{replies{a: knows(more, 6, false), d: knows(more, 6, true)}, 0, Begin},
		}},
		"the term was told by voters of before": { // d leads since term 6, by the votes of b, d and e
			false, []step{
				{replies{a: knows(replaced, 5, true), d: knows(replaced, 5, false)}, 5, WaitLeader},
				{replies{d: knows(more, 6, true)}, 0, WaitLeader},
				{replies{a: knows(replaced, 5, false)}, 0, WaitLeader}, // knows less than was heard
				{replies{a: knows(replaced, 6, false), d: knows(more, 6, true), e: knows(more, 6, false)}, 6, WaitLeader},
				{replies{e: knows(more, 7, true)}, 0, Begin},
			}},
		"removed, with an empty disk":  {false, []step{{replies{a: knows(without, 5, true)}, 0, Join}}},
		"removed, with damaged data":   {true, []step{{replies{a: knows(without, 5, true)}, 0, Removed}}},
		"removed, and nobody knows it": {true, []step{{replies{a: knows(replaced, 5, true)}, 0, WaitLeader}}},
		"damaged, and not known yet":   {true, []step{{replies{a: knows(before, 5, true)}, 0, WaitLeader}}},
	} {
		var since Since
		for i, s := range in.steps {
			got := DecideJoin(Self{ID: b, Incarnation: 2, Damaged: in.damaged, Roster: three}, s.replies, since)
			since = got.Since
			if got.Outcome != s.want || since.Term != s.after {
				t.Fatalf("%s, step %d: %d after term %d, want %d after %d", name, i, got.Outcome, since.Term, s.want, s.after)
			}
			if got.Outcome == Begin && got.Membership.Roster.GetChanges() < 4 {
				t.Errorf("%s: it begins with the members %v", name, got.Membership.Roster)
			}
		}
	}
}

// Nodes with empty disks found nothing unless they are the founders, all of them.
func TestOthersFoundNothing(t *testing.T) {
	for name, in := range map[string]struct {
		self    uint64
		replies map[uint64]HelloReply
	}{
		"one that joined later": {d, map[uint64]HelloReply{a: fresh(1), c: fresh(3)}},
		"with one of those":     {b, map[uint64]HelloReply{a: fresh(1), d: fresh(4)}},
		"and one more":          {b, map[uint64]HelloReply{a: fresh(1), c: fresh(3), d: fresh(4)}},
	} {
		if got := DecideJoin(Self{ID: in.self, Incarnation: 2, Roster: three}, in.replies, Since{}); got.Outcome != WaitFounders {
			t.Errorf("%s: %d", name, got.Outcome)
		}
	}
}
