package sim

// The values of Options.Priority.
const (
	// PriorityByID gives each node its id as its leader priority.
	PriorityByID = 1 + iota
	// PriorityCrashing also kills the node with the highest priority whenever it has led for a moment.
	PriorityCrashing
)

// priorityWait is short, so that a run has many transfers by priority.
const priorityWait = 400 * ms

// priority returns the node's leader priority.
func (n *node) priority() uint64 {
	if n.w.o.Priority == 0 {
		return 0
	}
	return n.id
}

// crashPreferred kills the node with the highest priority if it leads, now and again until the faults end.
func (m *nemesis) crashPreferred() {
	w := m.w
	if m.over {
		return
	}
	preferred := w.nodes[len(w.nodes)-1]
	if w.leader() == preferred && len(w.nodes) > 1 && m.crash(preferred, w.chance(50)) {
		w.report.PreferredCrashes++
	}
	w.after(w.between(100, 1000), m.crashPreferred)
}
