package sim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/roster"
)

// unsound: the node has lost data that it had confirmed and has not got all of it
// again, or something on its disk is damaged.
func (n *node) unsound() bool { return n.membership.State != roster.StateMember || n.disk.rotten }

// mayLose reports whether another node may lose its data: a majority of every possible set of voters must stay
// intact. The data of removed nodes does not matter, and a node that never joined has none.
func (m *nemesis) mayLose(n *node) bool {
	if n.unsound() || n.ended || !n.belongs() && !slices.Contains(m.w.roster().Removed, n.id) {
		return false
	}
	return !slices.ContainsFunc(m.w.voterSets(), func(voters []uint64) bool { return slices.Contains(voters, n.id) && !m.w.sound(voters, n) })
}

// lostDisk leaves a node with an empty disk.
func (m *nemesis) lostDisk(n *node) bool {
	if !m.mayLose(n) {
		return false
	}
	m.w.tell("node %d loses its disk", n.id)
	n.wipe(false)
	return true
}

// bitRot damages something on a node's disk. Where nobody reads it, a scrub
// finds it.
func (m *nemesis) bitRot(n *node) bool {
	if !m.mayLose(n) {
		return false
	}
	what := n.store.Rot(m.w.rng, m.w.chance(30))
	if what == "" {
		return false
	}
	m.w.tell("node %d's disk damages %s", n.id, what)
	n.disk.rotten = true
	m.w.after(m.w.between(3000, 20_000), func() { m.w.scrub(n) })
	return true
}

// scrub reads all that a node has on its disk.
func (w *world) scrub(n *node) {
	if !n.disk.rotten || n.rejoining != nil || n.ended {
		return
	}
	if n.paused || !n.up {
		w.after(1000*ms, func() { w.scrub(n) })
		return
	}
	n.guard(func() { n.must(n.store.Scrub()) })
	if n.up {
		w.tell("node %d's disk is whole: what was damaged was written again, or is not needed any more", n.id)
		n.disk.rotten = false
	}
}
