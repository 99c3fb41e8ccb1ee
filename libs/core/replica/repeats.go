package replica

import (
	"bytes"
	"slices"
)

// A client repeats a write whose answer is late. Replicating the repeat would add load just when the
// cluster is slow. So it waits for the copy that is already in the log, and shares that copy's result.
// The state machine still recognises every repeat that is not caught here.

// Repeat is a proposal that equals a command of an entry, and was not added to the log again.
type Repeat struct {
	Proposal
	// Of is the command's position in the entry.
	Of int
}

// inFlight locates a proposed command that is not committed yet.
type inFlight struct {
	group    *group
	position int
}

// attach reports whether p repeats a command that was proposed in a term, and now waits for it.
func (q *proposals) attach(p Proposal, term uint64) bool {
	first, found := q.inFlight[p.MsgID]
	if !found || first.group.term != term || !bytes.Equal(first.group.proposals[first.position].Command, p.Command) {
		return false
	}
	first.group.repeats = append(first.group.repeats, Repeat{p, first.position})
	return true
}

// track lets later proposals attach to the last one of a group.
func (q *proposals) track(g *group) {
	if last := len(g.proposals) - 1; g.proposals[last].MsgID != "" {
		q.inFlight[g.proposals[last].MsgID] = inFlight{g, last}
	}
}

// untrack must be called for every group that leaves proposals.proposed, or never enters it.
func (q *proposals) untrack(g *group) {
	for i := range g.proposals {
		if id := g.proposals[i].MsgID; q.inFlight[id].group == g {
			delete(q.inFlight, id)
		}
	}
}

// abandon untracks a group, and returns all of its proposals that still wait for an outcome.
func (q *proposals) abandon(g *group) (waiting []Proposal) {
	q.untrack(g)
	if !g.expired {
		waiting = append(waiting, g.proposals...)
	}
	for _, rp := range g.repeats {
		waiting = append(waiting, rp.Proposal)
	}
	return waiting
}

// expire returns the proposals that stop waiting: each repeat at its own deadline, and the entry's own
// proposals together at the last of theirs.
func (g *group) expire(now int64) (over []Proposal) {
	if !g.expired && !slices.ContainsFunc(g.proposals, func(p Proposal) bool { return p.Deadline >= now }) {
		g.expired, over = true, append(over, g.proposals...)
	}
	g.repeats = slices.DeleteFunc(g.repeats, func(rp Repeat) bool {
		if rp.Deadline < now {
			over = append(over, rp.Proposal)
		}
		return rp.Deadline < now
	})
	return over
}
