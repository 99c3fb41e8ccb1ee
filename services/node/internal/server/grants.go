package server

import (
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/grant"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// grants gives the right to publish to one fan-out replica at a time. Every
// answer follows a quorum round, so a leader that was deposed gives none.
type grants struct {
	raft  *raftnode.Node
	mu    sync.Mutex
	rules grant.Leader
}

// firstLeaderTerm follows the term in which a cluster is bootstrapped.
const firstLeaderTerm = 2

func (g *grants) onRole(role replica.Role) {
	if role.Serving {
		g.mu.Lock()
		defer g.mu.Unlock()
		since := g.raft.Now()
		if role.Term == firstLeaderTerm {
			since -= grant.Period // there is no earlier grant to wait for
		}
		g.rules.Lead(role.Term, since)
	}
}

// ServeGrant implements routing.Handler.
func (s *Server) ServeGrant(m *nats.Msg) {
	req := &kvpb.GrantRequest{}
	if err := proto.Unmarshal(m.Data, req); err != nil || req.Replica == "" {
		routing.RespondError(m, api.Errorf(api.KindBadRequest, "the grant request is malformed"))
		return
	}
	r := &readRequest{request: s.newRequest(m, "grant")}
	r.serve = func(*request, *mvcc.Published) (wire.Answer, error) { return s.answerGrant(req) }
	s.Raft.Read(r, math.MaxInt64)
}

// answerGrant also records how far the holder has published, and tells a new holder where to resume.
func (s *Server) answerGrant(req *kvpb.GrantRequest) (wire.Answer, error) {
	g := &s.grants
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.raft.Role().Serving {
		return wire.Answer{}, member.ErrNoLeader("grant")
	}
	resp := g.rules.Answer(req, g.raft.Now())
	if resp.GetGranted() || req.GetRelease() {
		s.recordPublished(publishedBy(req, s.Raft.State().Revision))
	}
	if req.GetRelease() {
		s.Maintenance.Followers.Exchange.Notify() // another node may lead when the successor starts
	}
	after, known := s.Maintenance.Followers.Resume(time.Now())
	if known && resp.GetGranted() && req.GetPublished() == nil {
		resp.Resume = position.Wire(after)
	}
	body, err := proto.Marshal(resp)
	return wire.Answer{Body: body}, err
}

// publishedBy returns how far a replica has published, or nil if it has not begun. A holder of an
// earlier release does not say, and counts as up to date: its successor would otherwise repeat all
// that it has published since the last known position.
func publishedBy(req *kvpb.GrantRequest, newest int64) *kvpb.Position {
	if req.GetPublished() == nil && req.GetHeld() != nil {
		return position.Wire(position.End(newest))
	}
	return req.GetPublished()
}
