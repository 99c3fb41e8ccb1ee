package relay

import (
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// keptShare bounds the requests of one sender that a relay keeps, each counted with keptCallBytes of overhead. The leader
	// charges the same overhead, so it can admit the kept requests of four nodes at once.
	keptShare     = 6 << 20
	keptCallBytes = 2 << 10
	// unansweredShare bounds all unanswered requests of one sender, each counted with callBytes of overhead. The leader would
	// refuse more, and a leader that hangs would leave them in this node's NATS server. The bodies of large requests do not
	// count, because the NATS server pauses their clients.
	unansweredShare = 24 << 20
	callBytes       = 512
)

// Request is a client's request for the leader.
type Request struct {
	Op *wire.Operation
	// Msg has the subject on which the request arrived.
	Msg    *nats.Msg
	Sender fair.Sender
	// Stamp is the node's current stamp. It applies if the subject has none.
	Stamp stamp.Stamp
	// Timeout is how long the client may be waiting for the answer.
	Timeout time.Duration
}

// call is what a relay knows of an unanswered request.
type call struct {
	op      *wire.Operation
	record  *Record // its Data is nil once a request that is not kept has been sent
	sender  fair.Sender
	arrived int64
	omitted *nats.Msg // an answer with the outcome resend.Omitted; guarded by Relay.mu until the call has its verdict
	// bytes and keptBytes are its parts of Relay.unanswered and Relay.kept.
	bytes, keptBytes int64
}

func recordOf(m *nats.Msg) *Record {
	return &Record{Subject: m.Subject, Reply: m.Reply, Header: m.Header, Data: m.Data}
}

// admit returns the call for a request, or nil if its sender has too many unanswered ones.
func (r *Relay) admit(q Request, now int64) *resend.Call[call] {
	m := q.Msg
	size, large := int64(m.Size()), len(q.Msg.Data) > fair.LargeBytes
	c := call{op: q.Op, sender: q.Sender, arrived: now, bytes: callBytes + size}
	if large {
		c.bytes -= int64(len(m.Data))
	}
	if _, ok := r.unanswered.Take(c.sender, c.bytes); !ok {
		return nil
	}
	c.record = recordOf(m)
	stamped, subject := natsbus.CutStamp(m.Subject)
	if stamped == "" {
		c.record.Subject = natsbus.Stamped("", q.Stamp.String()) + subject
	} else {
		q.Stamp = stamp.Parse(stamped)
	}
	// Without an id floor, the store could not refuse a repeated write whose message id it has forgotten.
	if large || !repeatable(q.Op, m.Header) || q.Stamp.Floor == 0 {
		return &resend.Call[call]{Request: c}
	}
	if _, ok := r.kept.Take(c.sender, keptCallBytes+size); !ok {
		return &resend.Call[call]{Request: c}
	}
	c.keptBytes = keptCallBytes + size
	if q.Op.Write && !hasID(m.Header) {
		c.record.AddedID = nuid.Next()
	}
	return &resend.Call[call]{Request: c, RepeatUntil: now + int64(q.Timeout)}
}

// release gives back the memory that admit has taken for a call.
func (r *Relay) release(c *call) {
	r.unanswered.Add(c.sender, -c.bytes)
	r.kept.Add(c.sender, -c.keptBytes)
}

// repeatable reports whether a request may be sent to another leader. A write whose client asks for order may not, because a
// later write that is not kept may already have taken effect.
func repeatable(op *wire.Operation, h nats.Header) bool {
	return op.Repeatable && !slices.Contains(h[api.HeaderOrdered], "true")
}

func hasID(h nats.Header) bool {
	for name := range h {
		if strings.EqualFold(name, api.HeaderMsgID) {
			return true
		}
	}
	return false
}

var movedText = lock.ErrMoved().Error()

// outcomeOf classifies an answer.
func outcomeOf(h nats.Header, body []byte) resend.Outcome {
	if h[api.HeaderError] == nil {
		if h[api.HeaderDuplicate] != nil && h[api.HeaderOmitted] != nil {
			return resend.Omitted
		}
		return resend.Succeeded
	}
	switch e := api.ParseError(h, body); {
	case e.Kind == api.KindNoLeader:
		return resend.NotLeader
	case e.Error() == movedText:
		return resend.Interrupted
	case h[api.HeaderDuplicate] != nil:
		return resend.Failed
	case e.Kind.Unknown():
		return resend.Uncertain
	// The permissions for locks and for changes of users are checked before the message id.
	case e.Kind.BeforeDeduplication(), e.Kind == api.KindPermissionDenied:
		return resend.Refused
	}
	return resend.Failed
}
