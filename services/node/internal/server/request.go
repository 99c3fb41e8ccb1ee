package server

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/audit"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/maintenance"
	"github.com/kvorum/kvorum/services/node/wire"
)

// request is one request of a client. It is owned and handled by one goroutine at a time. Only answering it is safe from several
// goroutines, such as a timer's: the first answer is sent, and later ones are ignored.
type request struct {
	audit.Request
	op          *wire.Operation
	principal   string          // who makes the request: From, or the user of its token
	timeout     time.Duration   // how long the request may take, counted from Began
	deadline    int64           // the deadline for waits in the Raft node, as a time of Raft.Now
	waited      time.Duration   // how long ago a relayed request arrived at its relay
	stage       uint8           // the index in Server.stages of the request's current stage
	term        uint64          // the only Raft term in which an ordered write may be proposed: the one that its relay has named, or that of its arrival
	identified  fair.Sender     // its sender, if this node's relay has identified that
	current     bool            // the node has caught up since the request arrived, so a refusal is final
	charged     bool            // its relay has charged it to the rates of From
	uncounted   bool            // the request appears in no metric and no log
	state       *mvcc.Published // the state that authenticate or authorize used last; nil once the handler runs
	stamp       requestStamp
	ticket      limits.Ticket
	reservation maintenance.Reservation // the disk space that its command may take
	to          destination
	replyLimit  int // the largest reply, with headers, that can reach the client; 0 for the limit of the bus
	largeLimit  int // replaces replyLimit for a reply with values above api.MaxRequestBytes
	answered    atomic.Bool
	server      *Server
	// onState is what Run calls. It is set before the request itself is passed to the Raft node as a read.
	onState func(*mvcc.Published)
	// later, if not nil, is called by Done with the result of a successful command, and Done then sends no reply. later must
	// answer the request itself, or call Done again.
	later func(mvcc.Result)
}

// Run implements raftnode.Reader.
func (r *request) Run(p *mvcc.Published) { r.onState(p) }

// Fail answers with an error. If the error reports corrupt data, Fail also stops the node.
func (r *request) Fail(err error) {
	a, e := wire.ErrorAnswer(removals.Explain(err, func() bool { return r.server.Maintenance.Space.Lacking() }))
	r.finish(a, e)
	if errors.Is(err, store.ErrCorrupt) {
		r.server.Fail(cluster.Damaged(err))
	}
}

// finish releases what the request holds, records it in the metrics and logs, and sends the answer. Every answer passes through
// finish, and every call but the first does nothing. err is the error that the answer carries, if any.
func (r *request) finish(a wire.Answer, err error) {
	if !r.answered.CompareAndSwap(false, true) {
		return
	}
	r.ticket.Release()
	if r.reservation != (maintenance.Reservation{}) {
		r.server.Maintenance.Space.Release(r.reservation, err == nil)
	}
	a, err = r.fit(a, err)
	if r.stamp.ownFloor {
		a = r.tellFloor(a, err)
	}
	if r.uncounted {
		r.send(a)
		return
	}
	took := time.Since(r.Began)
	r.server.stats.Observe(r.Endpoint, took, err)
	r.server.Requests.Observe(r.Endpoint, took, err)
	r.count(a, err)
	r.server.Slow.Answered(&r.Request, took, err)
	r.server.Audit.Answered(&r.Request, a, err)
	if r.ticket.Penalized() {
		r.sendAfterPenalty(a)
		return
	}
	r.send(a)
}

// send passes the answer of a finished request to its destination.
func (r *request) send(a wire.Answer) {
	defer r.server.answered.Add(1)
	r.to.deliver(r, a)
}

// penalize marks a write that a quota has refused, so that its reply is delayed. A batch has one reply, which is delayed only if
// all of its parts are refused.
func (r *request) penalize() {
	b := r.batch()
	switch {
	case b == nil:
		r.ticket.Penalize()
	case b.refused.Add(1) == int64(len(b.parts)):
		b.ticket.PenalizeBatch(len(b.Msg.Data), len(b.parts))
	}
}

// sendAfterPenalty sends the reply after a delay. It uses a minimal copy of the request, so that the refused value does not stay
// in memory meanwhile.
func (r *request) sendAfterPenalty(a wire.Answer) {
	reply := &request{server: r.server, op: r.op, to: r.to}
	reply.Msg = &nats.Msg{Reply: r.Msg.Reply, Sub: r.Msg.Sub}
	r.ticket.AfterPenalty(r.Left(), func() { reply.send(a) })
}

// Done implements raftnode.Proposer. It answers with the result of the request's command.
func (r *request) Done(res mvcc.Result) {
	if later := r.later; later != nil && res.Err == nil {
		r.later = nil
		later(res)
		return
	}
	r.ticket.ChargeID(r.Parsed.MsgID, res)
	if res.Err != nil && res.Err.Kind == api.KindQuotaExceeded {
		r.penalize()
	}
	r.Reply(r.Parsed.Result(res))
}

// answer replies with a response, or with err unless that is nil.
func (r *request) answer(resp proto.Message, revision int64, err error) {
	r.Reply(r.encode(resp, revision, err))
}

// encode returns a response in the encoding of the request, or err unless that is nil.
func (r *request) encode(resp proto.Message, revision int64, err error) (wire.Answer, error) {
	if err != nil {
		return wire.Answer{}, err
	}
	return r.Parsed.Answer(resp, revision)
}

// Reply sends an encoded answer, or err unless that is nil.
func (r *request) Reply(a wire.Answer, err error) {
	if err != nil {
		r.Fail(err)
		return
	}
	r.finish(a, nil)
}
