package server

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Submit serves a request that a service in this process makes for a principal, if the bus would
// deliver it to this node; the feed is this node's own, until it stops. It is authorized, limited, counted and
// logged like one from the bus. m.Reply or api.HeaderSender names the connection. done gets the answer, and must not block.
func (s *Server) Submit(principal string, m *nats.Msg, done func(*nats.Msg)) bool {
	op := s.router.Local(m.Subject)
	feed := m.Subject == api.SubjectFeed
	if feed {
		op = wire.Find(m.Subject)
	}
	if op == nil || (feed && s.feed.Stopped()) {
		return false
	}
	r := s.newRequest(op, m)
	r.From, r.to = principal, toService(done)
	r.Own = feed && principal == auth.System
	r.advance()
	return true
}
