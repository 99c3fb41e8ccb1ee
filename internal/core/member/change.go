package member

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

// Roster returns the cluster's membership as of the last applied entry that was passed to Step.
func (m *Member) Roster() *command.Roster { return m.roster }

// pendingChange is a membership change that is not proposed yet, because the leader first waits to hear from the nodes that will
// be voters after the change.
type pendingChange struct {
	Request
	change *command.Change
	at     int64
}

// answerFor is how long a pendingChange waits for responses from the nodes that will be voters after it. A running voter responds
// to every heartbeat.
func (m *Member) answerFor() int64 { return int64(m.timing.Election()) }

// Change proposes a membership change. The leader calls it from Request.Lead, for a client that is already authorized.
//
// The change is proposed only once a quorum of the future voters has responded since this call, because the change could
// otherwise leave the cluster without a quorum. If the change removes the leader itself, the leader first transfers the
// leadership, and the request waits for the next leader.
//
// A change whose field Found has a version above 1 is a request to raise the cluster version. Found lists the members that
// support that version. The request raises the cluster version by one step towards that version.
func (m *Member) Change(r Request, c *command.Change) {
	if ready := c.GetFound(); ready.GetVersion() > 1 {
		if m.roster.GetVersion() >= ready.Version { // an earlier request was applied after this one was made
			m.refused(r.Tag, api.Errorf(api.KindBadRequest, "the cluster already has version %d", m.roster.Version))
			return
		}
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

// change runs at the end of each step of the Member's loop. It proposes or refuses each pending membership change, or lets the
// change wait longer.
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

// silent returns the number of voters in r, and the names of those from which the leader has received nothing since the given
// time.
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
		panic("member: encode a membership change: " + err.Error()) // only invalid UTF-8 could fail, and the strings come from a decoded message
	}
	p.Command = data
	if change := roster.Raft(c); change != nil {
		return m.Replica.ProposeChange(p, change)
	}
	m.Replica.Propose(p)
	return true
}

// promotion is the Proposal.Tag of a learner's promotion that the leader proposes on its own, without a client.
type promotion struct{}

// internal reports whether a tag belongs to one of the member's own proposals, for which no client waits.
func internal(tag any) bool {
	switch tag.(type) {
	case *expiry, promotion, tick, *renewal:
		return true
	}
	return false
}

// promote runs at the end of each step of the Member's loop. It promotes a learner to a voter once the learner has caught up.
func (m *Member) promote() {
	if !m.role.Serving {
		return
	}
	for _, n := range m.roster.GetMembers() {
		if slices.Contains(m.roster.Voters, n.Id) {
			continue
		}
		if m.caughtUp(n.Id) && !n.StaysLearner && len(m.asked) == 0 { // caughtUp comes first, so that the lag is always measured
			c := &command.Change{Change: &command.Change_Promote{Promote: n.Id}}
			m.Change(Request{Deadline: m.now + int64(m.timing.Request()), Tag: promotion{}}, c)
		}
	}
}
