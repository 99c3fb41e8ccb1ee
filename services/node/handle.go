package node

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/wire"
)

// newRequest wraps a message that is to be answered.
func (n *Node) newRequest(m *nats.Msg, endpoint string) *request {
	n.responder.taken.Add(1)
	patience := patienceOf(m.Header)
	return &request{
		msg: m, endpoint: endpoint, began: time.Now(), out: &n.responder,
		patience: patience, deadline: n.clock() + int64(min(patience, requestTimeout)),
	}
}

// patienceOf reads how long a request may take: a little less than its client waits,
// which is still to hear the cause of a failure. Where the header is no duration it is
// of somebody else's making, and counts for nothing as all of those do.
func patienceOf(h nats.Header) time.Duration {
	if v := h[api.HeaderTimeout]; len(v) == 1 {
		if d, err := time.ParseDuration(v[0]); err == nil && d > 0 {
			return min(d-d/8, readTimeoutMax)
		}
	}
	return requestTimeout
}

// handle takes a client's request, or one that another node passed on.
func (n *Node) handle(op *wire.Operation, m *nats.Msg, passed bool) {
	from, subject := natsbus.Sender(m.Subject)
	m.Subject = subject
	r := n.newRequest(m, op.Name)
	r.from, r.passed = from, passed
	n.take(op, r)
}

// take takes a request in, if its sender has room.
func (n *Node) take(op *wire.Operation, r *request) {
	if op.Leader {
		if err := n.responder.writes.enter(r); err != nil {
			r.fail(err)
			return
		}
	}
	n.dispatch(op, r)
}

// dispatch hands a request to what answers it.
func (n *Node) dispatch(op *wire.Operation, r *request) {
	if n.responder.audit != nil {
		r.users = n.published().Judge
	}
	principal, err := n.principal(r)
	if err != nil && !r.repeated {
		// This node may not know yet that the user has logged in.
		r.repeated = true
		n.readBy(again{r, func() { n.dispatch(op, r) }}, min(r.deadline, n.clock()+int64(holdTimeout)))
		return
	}
	if err == nil {
		r.parsed, err = op.Parse(r.msg, principal)
	}
	if err == nil && r.part.in != nil && r.parsed.Alone() {
		err = api.Errorf(api.KindBadRequest, "%s is not for batches: send it by itself", r.msg.Subject)
	}
	if err == nil {
		err = n.checkReplyPrivate(r)
	}
	if err == nil {
		err = n.admit(r)
	}
	if err != nil {
		r.fail(err)
		return
	}
	switch ask := r.parsed.Ask.(type) {
	case *kvpb.Batch:
		n.serveBatch(r, ask)
	case *kvpb.BackupRequest:
		n.serveBackup(r, ask)
	case *kvpb.DefragmentRequest:
		n.judge(r, func() { n.defragment(r, ask) })
	case *kvpb.FeedRequest:
		n.feed.serve(r, nil, n.feed.clients)
	case *kvpb.LoginRequest:
		n.logins.serve(r, ask)
	case *kvpb.AuthChangeRequest:
		n.logins.change(r, ask)
	case *kvpb.AuthStatusRequest:
		n.judge(r, func() { n.tellAuth(r) })
	default:
		switch {
		case op.Waits:
			n.responder.audit.submitted(r)
			n.lead(r)
		case r.parsed.Command != nil:
			n.write(r)
		default:
			n.serveRead(r)
		}
	}
}

// write has a request's command proposed.
func (n *Node) write(r *request) {
	entry := r.parsed.Entry
	if len(entry) > store.MaxCommandBytes {
		// The bound on keys and values leaves out what is only read, and what
		// many small operations take besides.
		r.fail(api.Errorf(api.KindTooLarge, "the request takes %d bytes in the log, more than %d: split it", len(entry), store.MaxCommandBytes))
		return
	}
	n.responder.audit.submitted(r)
	n.propose(replica.Proposal{Command: entry, Deadline: r.deadline, Sender: r.sender(), Client: true, Passed: r.passed, Tag: r})
}

// propose hands a write to consensus.
func (n *Node) propose(p replica.Proposal) {
	if !n.box.propose(p) {
		p.Tag.(proposer).fail(api.Errorf(api.KindOverloaded, "too many writes wait on this node: try again later"))
	}
}

// passedOn takes what another node sends apart from Raft: a request that it passes on, its
// hello, or its question for a digest or for what has been applied.
func (n *Node) passedOn(m *nats.Msg) {
	switch m.Subject {
	case subjectHello:
		n.joining.answer(m)
		return
	case subjectDigest:
		n.answerDigest(m)
		return
	case subjectApplied:
		n.answerApplied(m)
		return
	}
	if !n.joined.Load() {
		respondError(m, api.Errorf(api.KindUnavailable, "this node is starting: try again"))
		return
	}
	_, subject := natsbus.Sender(m.Subject)
	if op := wire.Find(subject); op != nil && op.Leader {
		n.handle(op, m, true)
		return
	}
	respondError(m, api.Errorf(api.KindInternal, "another node passed on %s, which any node answers", m.Subject))
}
