package server

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/relay"
	"github.com/kvorum/kvorum/services/node/wire"
)

// newRelays creates the relay of each lane, and has the router pass it the frames of other nodes.
func (s *Server) newRelays() error {
	for _, lane := range wire.Lanes {
		r, err := relay.New(relay.Options{Name: s.Data.Name, Lane: lane, Timing: s.Timing, Clients: s.Clients, Node: s})
		if err != nil {
			return err
		}
		s.relays[lane] = r
		s.router.OnRelayed(lane, r.Serve)
	}
	return nil
}

// Follow implements routing.Handler.
func (s *Server) Follow(leader string, term uint64) {
	for _, r := range s.relays {
		r.Follow(leader, term)
	}
	s.relaying.Store(true)
}

// StopRelaying has the requests of this node's clients sent straight to the leader, so that they are answered until the NATS
// server stops.
func (s *Server) StopRelaying() {
	var err error
	for _, r := range s.relays {
		err = errors.Join(err, r.Stop())
	}
	if err = errors.Join(err, s.router.Bypass()); err != nil {
		s.Log.Warn("stopping: cannot redirect writes to the leader", "error", err)
	}
}

// relay offers a request for the leader to its relay, and reports whether that has taken it.
func (s *Server) relay(op *wire.Operation, m *nats.Msg) bool {
	if !s.relaying.Load() || (s.WriteTerm() == 0 && s.needsNoLeader(op, m)) {
		return false
	}
	return s.relays[op.Lane()].Take(op, m, func() relay.Request {
		principal, _ := splitSubject(m.Subject)
		q := relay.Request{
			Op: op, Msg: m, Sender: fair.Identify(chargedUser(principal), m.Header, m.Reply), Stamp: s.Stamper.Stamp(),
			Timeout: min(s.timeoutFor(m.Header), s.Timing.Request()),
		}
		if op.Waits { // the wait is in the body, so the leader refuses a request whose time is over: see lead
			q.Timeout = s.Timing.Request() + api.MaxWaitMillis*time.Millisecond
		}
		return q
	})
}

// needsNoLeader reports whether a small request can be answered without a leader: it is invalid, or a transaction of
// serializable reads. A relay passes a large one to this node anyway.
func (s *Server) needsNoLeader(op *wire.Operation, m *nats.Msg) bool {
	if len(m.Data) > fair.LargeBytes {
		return false
	}
	principal, subject := splitSubject(m.Subject)
	q, err := op.ParseWithin(&nats.Msg{Subject: subject, Header: m.Header, Data: m.Data}, principal, s.Limits, s.Raft.State().Roster)
	return err != nil || q.Serializable
}

// splitSubject returns the principal and the client's subject from the subject on which a request has arrived.
func splitSubject(arrived string) (principal, subject string) {
	_, subject = natsbus.CutStamp(arrived)
	return natsbus.Sender(subject)
}

// ServeRelayed implements relay.Node.
func (s *Server) ServeRelayed(requests []relay.Relayed) {
	s.Raft.Together(func() {
		for i := range requests {
			s.serveRelayed(&requests[i])
		}
	})
}

func (s *Server) serveRelayed(q *relay.Relayed) {
	_, subject := splitSubject(q.Subject)
	op := wire.Find(subject)
	if op == nil {
		q.Answer(s.Refusal(unknownOperation, &q.Record, 0, wire.ErrUnknownOperation(subject)))
		return
	}
	r := s.fromRelay(op, &q.Record)
	r.to = toRelay{q.Origin}
	r.advance()
}

// fromRelay returns the request for a record from a relay. The time that it has spent on its way counts toward its timeout.
func (s *Server) fromRelay(op *wire.Operation, q *relay.Record) *request {
	if q.AddedID != "" {
		q.Header[api.HeaderMsgID] = []string{q.AddedID}
		delete(q.Header, api.HeaderRequestFloor) // it has no meaning without the client's own id
	}
	r := s.fromBus(op, &nats.Msg{Subject: q.Subject, Reply: q.Reply, Header: q.Header, Data: q.Data})
	r.AddedID, r.waited = q.AddedID != "", q.Waited
	r.deadline -= int64(q.Waited)
	return r
}

// toRelay sends the reply to the relay that has sent the request.
type toRelay struct{ relay.Origin }

func (to toRelay) deliver(r *request, a wire.Answer) { to.Answer(r.server.message(a)) }

// Refusal implements relay.Node.
func (s *Server) Refusal(op *wire.Operation, q *relay.Record, took time.Duration, err error) (reply *nats.Msg) {
	r := s.fromBus(op, &nats.Msg{Subject: q.Subject, Reply: q.Reply, Header: q.Header})
	r.Began = r.Began.Add(-took)
	r.to = toService(func(m *nats.Msg) { reply = s.message(wire.Answer{Header: m.Header, Body: m.Data}) })
	r.Fail(err)
	return reply
}

// Reachable implements relay.Node.
func (s *Server) Reachable(name string) bool {
	return s.Peers.Reachable(roster.Named(s.Data.Roster(), name).GetId())
}
