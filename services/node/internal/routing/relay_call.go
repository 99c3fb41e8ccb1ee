package routing

import (
	"cmp"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// smallShare bounds a sender's unanswered requests of up to fair.LargeBytes, each counted with relayCallBytes of overhead. Larger ones
	// may take fair.BurstBytes.
	smallShare     = 24 << 20
	relayCallBytes = 512
)

// RelayRequest is a client's request for the leader.
type RelayRequest struct {
	Op *wire.Operation
	// Msg has the subject on which the request arrived.
	Msg    *nats.Msg
	Sender fair.Sender
	// Stamp is the node's current stamp. It applies if the subject has none.
	Stamp stamp.Stamp
	// Done, if not nil, gets the reply in place of Msg.Reply, and must not block. It belongs to a service in this process, which
	// bounds the memory of its requests itself.
	Done func(*nats.Msg)
	// Retries says which refusals are not final, besides no_leader.
	Retries Retries
	// Charged says that this node has charged the request to its user's rates, so the leader does not.
	Charged bool
	// LockWait is the part of Timeout for which the request waits for a lock.
	LockWait time.Duration

	// These fields are as in resend.Call.
	Source                         *resend.Source
	Timeout, LeaderWait, QueueWait time.Duration
	Waits                          bool
}

// Retries selects the errors after which a request is sent to the same leader again.
type Retries uint8

// The kinds of retries.
const (
	// RetryNone leaves all of them to the client.
	RetryNone Retries = iota
	// RetryUnavailable retries every temporary error but overloaded. The KeyValue API has no errors that tell a client to retry.
	RetryUnavailable
	// RetryOverloaded also retries that one. It is for a write without a reply subject, which would otherwise be lost.
	RetryOverloaded
)

// relayCall is what a relay knows of an unanswered request. Relay.mu guards it until it has its verdict.
type relayCall struct {
	op      *wire.Operation
	record  RelayRecord
	sender  fair.Sender
	done    func(*nats.Msg)
	retries Retries
	arrived int64
	idFloor uint64    // of record.AddedID
	sent    int       // the number of its attempts
	refusal error     // the last error that has deferred it
	omitted *nats.Msg // an answer with the outcome resend.Omitted
	batch   partialBatch
	pool    *fair.Pool // nil for the request of a service
	bytes   int64

	lockWait  time.Duration
	waitEnded bool // see Relay.EndWaits
	claimed   bool // an attempt before the latest may have put it into the queue of a lock
}

// plain reports whether the call is a write from the bus that has no reply subject.
func (c *relayCall) plain() bool { return c.done == nil && c.record.Reply == "" }

// newRelayCall returns the call for a request, which takes no memory of the relay yet.
func newRelayCall(q RelayRequest, now int64, node RelayNode) *resend.Call[relayCall] {
	m := q.Msg
	c := &resend.Call[relayCall]{
		Request: relayCall{
			op: q.Op, record: RelayRecord{Subject: m.Subject, Reply: m.Reply, Header: m.Header, Data: m.Data, Charged: q.Charged},
			sender: q.Sender, done: q.Done, retries: q.Retries, arrived: now, bytes: relayCallBytes + int64(m.Size()), lockWait: q.LockWait,
		},
		Source: q.Source, Timeout: max(q.Timeout, resend.Grace), LeaderWait: q.LeaderWait, QueueWait: q.QueueWait, Waits: q.Waits,
	}
	if q.Source != nil {
		c.Bytes = limits.Request{Body: m.Data}.Size()
	}
	if stamped, subject := natsbus.CutStamp(m.Subject); stamped == "" {
		c.Request.record.Subject = natsbus.Stamped("", q.Stamp.String()) + subject
	} else {
		q.Stamp = stamp.Parse(stamped)
	}
	// Without an id floor, the store could not refuse a repeated write whose message id it has forgotten.
	if q.Op.Repeatable && q.Stamp.Floor != 0 {
		c.Idempotent, c.MayAddID = !q.Op.Write || HasMessageID(m.Header), true
	}
	if c.Waits && !c.Idempotent && c.MayAddID { // also at this node, because the id keeps its place in the lock's queue
		c.Idempotent = true
		c.Request.record.AddedID, c.Request.idFloor = node.NewID()
	}
	return c
}

// admit charges a call to its sender, and reports false if that has too many unanswered requests.
func (r *Relay) admit(c *relayCall) bool {
	if c.done != nil {
		return true
	}
	pool := r.small
	if len(c.record.Data) > fair.LargeBytes {
		pool = r.large
	}
	if _, ok := pool.Take(c.sender, c.bytes); !ok {
		return false
	}
	if c.pool = pool; c.plain() {
		r.plainBytes.Add(c.bytes)
	}
	return true
}

// release gives back the memory that admit has taken for a call.
func (r *Relay) release(c *relayCall) {
	if c.pool == nil {
		return
	}
	if c.pool.Add(c.sender, -c.bytes); c.plain() {
		r.plainBytes.Add(-c.bytes)
	}
}

// HasMessageID reports whether a request has a message id.
func HasMessageID(h nats.Header) bool {
	for name := range h {
		if strings.EqualFold(name, api.HeaderMsgID) {
			return true
		}
	}
	return false
}

func (c *relayCall) principal() string {
	_, subject := natsbus.CutStamp(c.record.Subject)
	principal, _ := natsbus.Sender(subject)
	return principal
}

// replyLimit returns the size of the largest reply that can reach the client of a call.
func (r *Relay) replyLimit(c *relayCall) int {
	return cmp.Or(r.Clients.ReplyLimit(c.principal(), c.record.Header), api.MaxPayloadBytes)
}
