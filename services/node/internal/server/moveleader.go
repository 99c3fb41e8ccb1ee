package server

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// moves are the requests to hand the leadership over that wait for the other
// member to lead. They belong to the consensus goroutine.
type moves struct {
	raft    Raft
	view    *cluster.View
	waiting []move
}

type move struct {
	*request
	to *command.Member
}

func (s *Server) moveLeader(r leading) {
	s.moves.begin(r.member.Replica, r.request, r.Parsed.Ask.(*kvpb.MoveLeaderRequest).To)
}

// begin is called on a node that serves.
func (v *moves) begin(rep *replica.Replica, r *request, name string) {
	to := roster.Named(v.view.Roster(), name)
	if to == nil {
		r.Fail(api.Errorf(api.KindNotFound, "%q is not a member: see `kvorum status`", name))
		return
	}
	m := move{r, to}
	if to.Id == v.view.NodeID {
		rep.Pin()
		v.done(m)
		return
	}
	switch members := v.view.Roster(); {
	case roster.IsStandby(members, to.Id):
		r.Fail(api.Errorf(api.KindBadRequest, "%s is a standby, and only a voter can lead", name))
		return
	case !cluster.IsVoter(members, to.Id): // it may be promoted soon
		r.Fail(api.Errorf(api.KindUnavailable, "%s is a learner, and only a voter can lead", name))
		return
	case !rep.HandOverTo(to.Id):
		r.Fail(api.Errorf(api.KindUnavailable, "%s does not respond to %s, which remains the leader: try again when it is running", name, v.view.Name))
		return
	}
	v.waiting = append(v.waiting, m)
	time.AfterFunc(time.Duration(r.deadline-v.raft.Now()), func() { r.Fail(m.late("no leader is known")) }) // nothing if it is answered
}

// onRole answers those that wait once somebody leads. Until then this node does
// not serve, as a leader that hands over takes no writes.
func (v *moves) onRole(role replica.Role) {
	if role.Leader == 0 || (role.Leading && !role.Serving) {
		return
	}
	for _, m := range v.waiting {
		if role.Leader == m.to.Id {
			v.done(m)
		} else {
			m.Fail(m.late(v.view.NameOf(role.Leader) + " is the leader"))
		}
	}
	v.waiting = nil
}

func (v *moves) done(m move) {
	m.answer(&kvpb.MoveLeaderResponse{Leader: m.to.Name}, v.raft.State().Revision, nil)
}

func (m move) late(now string) error {
	return api.Errorf(api.KindTimeout, "%s has not taken over in time, but may still do so; %s: check `kvorum status`, and try again", m.to.Name, now)
}
