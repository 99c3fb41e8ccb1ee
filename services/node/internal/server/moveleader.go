package server

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// move is a request to transfer the leadership. It waits in Server.moves until a leader is known.
type move struct {
	*request
	to *command.Member
}

// moveLeader transfers the leadership to the member that the request names.
func moveLeader(r leading) {
	name := r.Parsed.Ask.(*kvpb.MoveLeaderRequest).To
	members := r.server.Data.Roster()
	to := roster.Named(members, name)
	m := move{r.request, to}
	switch {
	case to == nil:
		r.Fail(api.Errorf(api.KindNotFound, "%q is not a member: see `kvorum status`", name))
	case to.Id == r.server.Data.NodeID:
		r.member.Replica.Pin()
		m.succeed()
	case roster.IsStandby(members, to.Id):
		r.Fail(api.Errorf(api.KindBadRequest, "%s is a standby, and only a voter can lead", name))
	case !cluster.IsVoter(members, to.Id): // a learner may be promoted soon, so the error is retryable
		r.Fail(api.Errorf(api.KindUnavailable, "%s is a learner, and only a voter can lead", name))
	case !r.member.Replica.HandOverTo(to.Id):
		r.Fail(api.Errorf(api.KindUnavailable, "%s does not respond to %s, which remains the leader: try again when it is running", name, r.server.Data.Name))
	default:
		r.server.moves = append(r.server.moves, m)
		time.AfterFunc(time.Duration(r.deadline-r.server.Raft.Now()), func() { r.Fail(m.late("no leader is known")) }) // no effect if the request is answered
	}
}

// finishMoves answers the waiting requests for a leadership transfer once a leader is known, whether that is the requested member
// or another. While this node is transferring its leadership, it is still the Raft leader but does not serve. So it counts as the
// resulting leader only when it serves again.
func (s *Server) finishMoves(role replica.Role) {
	if role.Leader == 0 || (role.Leading && !role.Serving) {
		return
	}
	for _, m := range s.moves {
		if role.Leader == m.to.Id {
			m.succeed()
		} else {
			m.Fail(m.late(s.Data.NameOf(role.Leader) + " is the leader"))
		}
	}
	s.moves = nil
}

func (m move) succeed() {
	m.answer(&kvpb.MoveLeaderResponse{Leader: m.to.Name}, m.server.Raft.State().Revision, nil)
}

func (m move) late(now string) error {
	return api.Errorf(api.KindTimeout, "%s has not taken over in time, but may still do so; %s: check `kvorum status`, and try again", m.to.Name, now)
}
