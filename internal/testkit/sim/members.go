package sim

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// roster is that of the last entry that anybody has applied.
func (w *world) roster() *command.Roster { return w.judge.ref.machine.Published().Roster }

// belongs: the node is a member, for all that anybody has applied.
func (n *node) belongs() bool {
	r := n.w.roster()
	return r.GetVersion() == 0 || roster.Find(r, n.id) != nil
}

// voterIDs are the ids of the nodes that vote.
func (w *world) voterIDs() []uint64 { return w.voting(w.roster()) }

// voting are the voters of a roster; that of version 0 leaves them to the founding.
func (w *world) voting(r *command.Roster) []uint64 {
	if r.GetVersion() == 0 {
		return w.bootstrap().GetConfState().GetVoters()
	}
	return r.Voters
}

func (w *world) withIDs(ids []uint64) (all []*node) {
	for _, id := range ids {
		all = append(all, w.nodes[id-1])
	}
	return all
}

// newNode starts a node that is no member yet, and knows nobody.
func (w *world) newNode() *node {
	n := &node{w: w, id: uint64(len(w.nodes) + 1)}
	n.store = n.empty()
	n.membership = roster.Membership{Incarnation: n.id, State: roster.StateMember}
	n.disk.w = w
	w.nodes = append(w.nodes, n)
	if w.watching != nil {
		w.watching.join(n)
	}
	n.start()
	w.after(w.between(0, w.o.CheckpointMillis), func() { w.upkeep(n) })
	return n
}
