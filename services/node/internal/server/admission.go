package server

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/internal/admission"
)

// burstWaitMax is how long a write waits behind large ones if nothing else bounds its time.
const burstWaitMax = 30 * time.Second

var (
	errBurstWait = api.Errorf(api.KindOverloaded, "the write has waited too long behind other large writes: try again later")
	errBurstTerm = api.Errorf(api.KindNoLeader, "the leader changed while the write waited behind other large writes: try again")
)

func (r *request) unparsed() admission.Request {
	return admission.Request{Op: r.op, Body: r.Msg.Data, InBatch: r.batch() != nil}
}

// identify returns the sender of a request from a principal. A part of a batch that names no sender
// has that of the batch.
func (r *request) identify(principal string) fair.Sender {
	if natsbus.Anonymous(principal) || principal == auth.Gateway {
		principal = ""
	}
	if b := r.batch(); b != nil && principal == "" && r.Msg.Header[api.HeaderSender] == nil {
		return b.Sender()
	}
	return fair.Identify(principal, r.Msg.Header, r.ReplyTo)
}

// privileged reports whether root or one of Kvorum's services makes the request.
func (r *request) privileged(principal string, users *auth.View) bool {
	return r.service(principal) || slices.Contains(users.User(principal).GetRoles(), auth.Root)
}

// service reports whether one of Kvorum's services makes the request for itself.
func (r *request) service(principal string) bool {
	_, local := r.to.(toGateway)
	forItself := principal == auth.Anonymous && r.Msg.Header[api.HeaderSender] == nil
	return principal == auth.System || (forItself && (local || r.From == auth.Gateway))
}

// Sender implements raftnode.Scheduled.
func (r *request) Sender() fair.Sender { return r.ticket.Sender() }

// Priority implements raftnode.Scheduled.
func (r *request) Priority() replica.Priority { return r.ticket.Priority() }

// Proposal returns a proposal that is scheduled as the request was admitted.
func (r *request) Proposal(entry []byte, deadline int64, tag any) replica.Proposal {
	return replica.Proposal{Command: r.stamped(entry), Deadline: deadline, Sender: r.Sender().Name, Priority: r.Priority(), Passed: r.forwarded, Tag: tag}
}

// leaveQueue continues a write whose turn has come in the stage queue. term is the Raft term in which it arrived.
func leaveQueue(r *request, term uint64) {
	// The wait does not count against the deadline of a write whose client has set no timeout. But a write with a
	// message id, as the parts of a batch may have, must not run later than the id of an earlier attempt is remembered.
	if r.op.Name != "batch-leader" && r.Msg.Header[api.HeaderMsgID] == nil && r.Msg.Header[api.HeaderTimeout] == nil {
		waited := min(time.Since(r.Began), burstWaitMax)
		r.timeout, r.deadline = r.timeout+waited, r.deadline+int64(waited)
	}
	switch {
	case r.deadline <= r.server.Raft.Now():
		r.Fail(errBurstWait)
	case term != r.server.Raft.Role().Term: // a later write may have reached another leader
		r.Fail(errBurstTerm)
	default:
		r.stage++
		r.advance()
	}
}
