package sim

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// helloEvery is how often a node without data greets the others.
const helloEvery = 100 * ms

// rejoin is a node without usable data that wants to be a member again.
type rejoin struct {
	n       *node
	damaged bool // its data is there, and wrong
	born    uint64
	began   int64
	since   roster.Since
	replies map[uint64]roster.HelloReply
}

// wipe takes what the node has on its disk, or makes it worthless.
func (n *node) wipe(damaged bool) {
	if n.up {
		n.crash(false)
	}
	n.lost = append(n.lost, n.store)
	n.membership = roster.Membership{}
	r := &rejoin{n: n, damaged: damaged, born: uint64(1_000_000 + n.w.id()), began: n.w.now}
	n.rejoining = r
	n.w.after(n.w.between(50, 5000), r.again)
}

// again greets the others, and decides on the replies that have come in since
// the last time. It knows the founders, from its configuration.
func (r *rejoin) again() {
	n, w := r.n, r.n.w
	if n.rejoining != r {
		return
	}
	if len(r.replies) > 0 { // a founder that was alone would found another cluster
		self := roster.Self{ID: n.id, Incarnation: r.born, Damaged: r.damaged, Roster: &command.Roster{Voters: w.bootstrap().GetConfState().GetVoters()}}
		d := roster.DecideJoin(self, r.replies, r.since)
		switch r.since = d.Since; d.Outcome {
		case roster.Begin:
			r.begin(d.Membership)
			return
		case roster.Removed:
			if n.belongs() {
				w.fail("node %d, which is a member, is told that it was removed", n.id)
			}
			r.end()
			return
		case roster.Join:
			if !n.belongs() { // otherwise the leader refuses
				r.end()
				return
			}
		case roster.WaitLeader, roster.WaitFounders:
		default:
			w.fail("node %d, which has lost its data, is told %d", n.id, d.Outcome)
		}
	}
	r.replies = map[uint64]roster.HelloReply{}
	for _, other := range w.nodes {
		if other != n {
			r.greet(other)
		}
	}
	w.after(helloEvery, r.again)
}

// begin makes the node a member again, with nothing on its disk.
func (r *rejoin) begin(m roster.Membership) {
	n, w := r.n, r.n.w
	w.tell("node %d begins anew in term %d, as of %d changes of the members", n.id, m.MinTerm, m.Roster.GetChanges())
	w.report.Rejoined++
	n.membership, n.rejoining = m, nil
	n.store = n.empty()
	n.disk.rotten = false
	n.store.Fail(n.disk.fault)
	w.restart(n)
}

// end ends a node that is no member any more: if it joins again, it is another one.
func (r *rejoin) end() {
	r.n.w.tell("node %d was removed and ends", r.n.id)
	r.n.w.report.Ended++
	r.n.rejoining, r.n.ended = nil, true
}

// greet asks another node what it knows, past the peers' queues but not over
// links that are cut.
func (r *rejoin) greet(other *node) {
	n, w := r.n, r.n.w
	hello := roster.Hello{Node: n.id, Incarnation: r.born, After: r.since.Term}
	cut := func() bool { return w.net.IsCut(cluster, n.id, other.id) || w.net.IsCut(cluster, other.id, n.id) }
	answer := func() {
		reply := other.answer(hello)
		w.after(w.between(0, 3), func() {
			if n.rejoining == r && !cut() {
				r.replies[other.id] = reply
			}
		})
	}
	w.after(w.between(0, 3), func() {
		switch {
		case cut() || n.outside || other.outside:
		case other.rejoining != nil:
			answer()
		default:
			other.arrive(answer)
		}
	})
}

// answer tells a node that asks what this one knows: of the members, what it has
// applied. A leader that still counts on that node's old log hands over.
func (n *node) answer(h roster.Hello) roster.HelloReply {
	if r := n.rejoining; r != nil {
		reply := roster.HelloReply{Membership: roster.Membership{Incarnation: r.born}}
		if r.damaged {
			reply.State = roster.StateDamaged
		}
		return reply
	}
	reply := roster.HelloReply{Membership: n.membership, Term: n.role.Term, Leading: n.role.Leading}
	if reply.Roster = n.machine.Published().Roster; reply.Roster.GetVersion() == 0 {
		reply.Roster = nil
	}
	if h.HandsOver(reply.Leading, reply.Term) {
		n.replica.HandOver(h.Node)
	}
	return reply
}

// vouch waits until a node that began anew has applied all that was committed
// when it asked, and makes it a full member: on its disk before it votes.
func (n *node) vouch() {
	if n.membership.State != roster.StateReplaced {
		return
	}
	again := func() { n.later(helloEvery, n.vouch) }
	n.call(func() {
		n.read(&request{refuse: again, done: func() {
			if n.membership.State == roster.StateReplaced {
				n.w.tell("node %d takes part in elections again", n.id)
				n.membership.State, n.membership.MinTerm = roster.StateMember, n.role.Term
				n.call(func() { n.replica.Vouch() })
			}
		}})
	})
}
