package replica

import (
	"bytes"
	"slices"
)

// A client retries a write whose answer is late. Replicating the retry would add load just when the cluster is slow. So the retry
// waits for the first attempt, which is already in the log, and shares its result. The state machine still recognises every retry
// that is not caught here.

// Repeat is a retried proposal whose command is already in a log entry. It is not added to the log again.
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

// attach checks whether p repeats an uncommitted command that was proposed in the given term. If so, it makes p wait for that
// command's result, and returns true.
func (q *proposals) attach(p Proposal, term uint64) bool {
	first, found := q.inFlight[p.MsgID]
	if !found || first.group.term != term || !bytes.Equal(first.group.proposals[first.position].Command, p.Command) {
		return false
	}
	first.group.repeats = append(first.group.repeats, Repeat{p, first.position})
	return true
}

// track records the message id of the group's last proposal, so that retries can attach to that proposal.
func (q *proposals) track(g *group) {
	if last := len(g.proposals) - 1; g.proposals[last].MsgID != "" {
		q.inFlight[g.proposals[last].MsgID] = inFlight{g, last}
	}
}

// untrack forgets the message ids of a group, the proposals of one log entry. It must be called for every group that leaves
// proposals.proposed, or never enters it.
func (q *proposals) untrack(g *group) {
	for i := range g.proposals {
		if id := g.proposals[i].MsgID; q.inFlight[id].group == g {
			delete(q.inFlight, id)
		}
	}
}

// abandon forgets the message ids of a group, and returns all of the group's proposals and retries that still wait for an
// outcome.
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

// expire returns the group's proposals that have timed out. Each retry in g.repeats times out at its own deadline. The proposals
// in the log entry itself time out together, at the latest of their deadlines.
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
