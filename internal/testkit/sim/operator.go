package sim

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
)

// What Options.Members asks for, other than 0.
const (
	// MembersVary: another number of voters every now and then.
	MembersVary = iota + 1
	// MembersGrow: from one voter to five, and back.
	MembersGrow
	// MembersReplaced: another node takes the place of each founder, one after the other.
	MembersReplaced
	// MembersLed replaces the current leader, three times.
	MembersLed
)

// operator adds nodes to the cluster and removes others, until there are as many voters
// as it wants.
type operator struct {
	*client
	want []int         // one number after the other
	gone func() uint64 // the node to remove; 0 if that is not known yet
	next *node         // the node to add; nil for a new one
}

func (w *world) startMembers(kind int64) {
	n := int(w.o.Nodes)
	o := &operator{client: w.newClient(), want: []int{n}}
	o.gone = o.anybody
	switch kind {
	case MembersGrow:
		o.want = []int{3, 5, 3, 1}
	case MembersReplaced:
		o.want = nil
		for range n {
			o.want = append(o.want, n+1, n)
		}
		o.gone = func() uint64 { return w.roster().Members[0].Id }
	case MembersLed:
		o.want = []int{n + 1, n, n + 1, n, n + 1, n}
		o.gone = o.whoLeads
	}
	w.operator = o
	w.after(w.between(500, 3000), o.act)
}

// endMembers waits for an operator that has a plan.
func (w *world) endMembers() error {
	if o := w.operator; w.o.Members != MembersVary && len(o.want) > 0 {
		return fmt.Errorf("%d voters, still to come are %v", len(w.voterIDs()), o.want)
	}
	return nil
}

// anybody draws a member, and the leader more often than others.
func (o *operator) anybody() uint64 {
	if leader := o.whoLeads(); leader > 0 && o.w.chance(30) {
		return leader
	}
	all := o.w.roster().Members
	return all[o.w.rng.IntN(len(all))].Id
}

func (o *operator) whoLeads() uint64 {
	if n := o.w.leader(); n != nil && n.belongs() {
		return n.id
	}
	return 0
}

// act does the next thing, and plans what comes after it.
func (o *operator) act() {
	w, r := o.w, o.w.roster()
	learners := len(r.Members) - len(r.Voters)
	for learners == 0 && len(o.want) > 0 && o.want[0] == len(r.Voters) {
		o.want = o.want[1:]
	}
	if len(o.want) == 0 && w.o.Members == MembersVary {
		o.want = []int{[]int{1, 2, 3, 3, 4, 5, 5}[w.rng.IntN(7)]}
	}
	c := &command.Change{}
	switch again := func() { w.after(w.between(50, 500), o.act) }; {
	case len(o.want) == 0 || w.ending && w.o.Members == MembersVary:
		return
	case r.Version == 0:
		c.Change = &command.Change_Found{Found: w.founding()}
	case learners > 0 && w.chance(95):
		again()
		return
	case learners > 0:
		i := slices.IndexFunc(r.Members, func(m *command.Member) bool { return !slices.Contains(r.Voters, m.Id) })
		c.Change = &command.Change_Remove{Remove: r.Members[i].Id}
		if r.Members[i].StaysLearner && w.chance(80) {
			c.Change = &command.Change_Promote{Promote: r.Members[i].Id}
		}
	case len(r.Voters) > o.want[0], len(r.Voters) == o.want[0] && len(r.Voters) > 1 && w.chance(50): // or one is exchanged
		gone := o.gone()
		if gone == 0 {
			again()
			return
		}
		w.tell("node %d is to go, while node %d leads", gone, o.whoLeads())
		c.Change = &command.Change_Remove{Remove: gone}
	default:
		if o.next == nil || o.next.belongs() || slices.Contains(r.Removed, o.next.id) {
			o.next = w.newNode()
		}
		m := asMember(o.next.id)
		m.StaysLearner = w.chance(10)
		c.Change = &command.Change_Add{Add: m}
	}
	o.change(c)
}

// change asks for a change until it has an outcome, or a while is over: then it may
// still happen.
func (o *operator) change(c *command.Change) {
	w := o.w
	end := w.now + w.between(1000, 8000)
	var again func()
	done := func() { w.after(w.between(100, 3000), o.act) }
	again = func() {
		if w.now > end {
			done()
			return
		}
		var fail func()
		p := &pendingChange{change: c}
		fail = o.attempt(1500*ms, func(n *node, reply func(func())) {
			n.ask(0, false, &request{
				lead: func(at *node, r *request) {
					if !w.safeChange(c) {
						r.refuse()
						return
					}
					p.until = w.now + noticed
					w.pending = append(w.pending, p)
					at.member.Change(r.asked, c)
				},
				refuse: func() {
					p.until = 0
					w.after(o.delay(), fail)
				},
				applied: func(res mvcc.Result) {
					p.until = 0
					reply(func() {
						if res.Err == nil {
							w.tell("members: %v", c)
							w.report.Changes++
						}
						done()
					})
				},
			})
		}, func() { w.after(100*ms, again) })
	}
	again()
}
