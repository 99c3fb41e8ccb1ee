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
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/core/grant"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// This file is for clusters with a node or fan-out of 0.6.0 or earlier, in which one fan-out broadcasts the events.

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
	if s.Subscribers.ReplacesBroadcast() {
		return s.refuseGrant(req)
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

// recordPublished records how far the fan-out has published. A position that the store has not
// reached belongs to a store that was replaced.
func (s *Server) recordPublished(through *kvpb.Position) {
	if through != nil && through.GetRevision() <= s.Raft.State().Revision {
		s.Maintenance.Followers.Published(position.Clamped(through), time.Now())
		s.Subscribers.AnnounceBroadcast(position.Clamped(through))
	}
}

// refuseGrant keeps a fan-out on standby, because the nodes get streams from another one.
func (s *Server) refuseGrant(req *kvpb.GrantRequest) (wire.Answer, error) {
	newest := s.Raft.State().Revision
	if req.GetHeld() != nil || req.GetYielded() != nil { // its broadcast ends here
		s.recordPublished(publishedBy(req, newest))
	}
	body, err := proto.Marshal(&kvpb.GrantResponse{Holder: s.Subscribers.FanOut(), Epoch: &kvpb.Epoch{Term: s.Raft.Role().Term}, Resume: position.Wire(position.End(newest))})
	return wire.Answer{Body: body}, err
}

// serveIdleFanout answers a fan-out that holds no grant, and waits for the first event with a subscriber.
func (s *Server) serveIdleFanout(r *request) {
	if !s.Subscribers.ReplacesBroadcast() {
		s.recordPublished(r.Parsed.Ask.(*kvpb.FeedRequest).GetAfter())
	}
	s.feed.serve(r, s.subscribed, s.feed.fanouts, r.answerPage)
}

// subscribed reports whether the events of a key have a subscriber.
func (s *Server) subscribed(key []byte) bool {
	tokens, _ := subject.Event(key)
	return s.Clients.Interest(api.SubjectWatch + tokens)
}
