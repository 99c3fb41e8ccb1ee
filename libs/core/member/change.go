package member

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// Roster is as of the last applied entry that was passed to a step.
func (m *Member) Roster() *command.Roster { return m.roster }

// pendingChange is a membership change that waits to hear from the future voters.
type pendingChange struct {
	Request
	change *command.Change
	at     int64
}

// answerFor is how long they may take: they are heard with every heartbeat.
func (m *Member) answerFor() int64 { return int64(m.timing.Election()) }

// Change proposes a change of the cluster's members for a client who may do that: it is
// what the leader does in Request.Lead. Before, a quorum of those who vote after the change must have
// answered since it was asked for: otherwise it could end the service. A leader that is to
// be removed hands over first, and the request waits for the next one.
//
// A Found of a version above 1 lists the members that support it, and raises the cluster
// version by one step towards it.
func (m *Member) Change(r Request, c *command.Change) {
	if ready := c.GetFound(); ready.GetVersion() > 1 {
		var err error
		if c, err = roster.NextVersion(m.roster, ready); err != nil {
			m.refused(r.Tag, err)
			return
		}
	}
	if _, err := roster.Change(m.roster, c); err != nil {
		m.refused(r.Tag, err)
		return
	}
	if id := c.GetPromote(); id != 0 && !m.caughtUp(id) {
		m.refused(r.Tag, api.Errorf(api.KindUnavailable, "%s has not caught up yet: it is promoted to voter automatically when it has", roster.Find(m.roster, id).Name))
		return
	}
	m.asked = append(m.asked, pendingChange{r, c, m.now})
}

// change ends a step: it proposes what was asked for, or says why not.
func (m *Member) change() {
	waiting := m.asked
	m.asked = nil
	for _, a := range waiting {
		next, err := roster.Change(m.roster, a.change)
		switch {
		case !m.role.Serving && internal(a.Tag):
		case !m.role.Serving:
			m.hold(a.Request)
		case err != nil:
			m.refused(a.Tag, err)
		default:
			voters, silent := m.silent(next, a.at)
			if 2*len(silent) < voters {
				m.propose(a)
			} else if m.now < a.at+m.answerFor() {
				m.asked = append(m.asked, a)
			} else {
				m.refused(a.Tag, api.Errorf(api.KindUnavailable, "only %d of %d voters would be reachable after this change, which is not a quorum: start these nodes first, or remove them: %q", voters-len(silent), voters, silent))
			}
		}
	}
}

// silent are the voters of a roster from whom nothing was heard since a time.
func (m *Member) silent(r *command.Roster, since int64) (voters int, silent []string) {
	heard := map[uint64]int64{m.holder.self: since}
	for _, f := range m.Replica.Followers() {
		heard[f.ID] = f.Heard
	}
	for _, id := range r.Voters {
		if heard[id] < since {
			silent = append(silent, roster.Find(r, id).Name)
		}
	}
	return len(r.Voters), silent
}

func (m *Member) propose(a pendingChange) {
	if a.change.GetRemove() != m.holder.self {
		if !m.proposeChange(a.Proposal, a.change) {
			m.refused(a.Tag, api.Errorf(api.KindUnavailable, "another membership change is in progress: retry when it is done"))
		}
	} else if m.Replica.HandOver(0) {
		m.hold(a.Request)
	} else {
		m.refused(a.Tag, api.Errorf(api.KindUnavailable, "this node is the leader, and no other node can take over now: retry later"))
	}
}

func (m *Member) proposeChange(p replica.Proposal, c *command.Change) (ok bool) {
	data, err := command.Encode(&command.Command{Op: &command.Command_Change{Change: c}}, "", auth.System)
	if err != nil {
		panic("member: encode a membership change: " + err.Error()) // its text came in a message
	}
	p.Command = data
	if change := roster.Raft(c); change != nil {
		return m.Replica.ProposeChange(p, change)
	}
	m.Replica.Propose(p)
	return true
}

// promotion is the tag of a change that the member proposes itself.
type promotion struct{}

// internal: nobody but the member waits for the proposal.
func internal(tag any) bool {
	switch tag.(type) {
	case *expiry, promotion, tick, *renewal:
		return true
	}
	return false
}

// promote ends a step: it makes a learner a voter that has caught up.
func (m *Member) promote() {
	if !m.role.Serving {
		return
	}
	for _, n := range m.roster.GetMembers() {
		if slices.Contains(m.roster.Voters, n.Id) {
			continue
		}
		if m.caughtUp(n.Id) && !n.StaysLearner && len(m.asked) == 0 { // the rounds go on in any case
			c := &command.Change{Change: &command.Change_Promote{Promote: n.Id}}
			m.Change(Request{Proposal: replica.Proposal{Deadline: m.now + int64(m.timing.Request()), Tag: promotion{}}}, c)
		}
	}
}
