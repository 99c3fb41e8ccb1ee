// Package backend makes requests to the store in the name of a client. The node in this process
// gets them by a function call. What belongs to another node, such as a write on a follower, takes
// the bus in batches and is repeated with a message id, so that it takes effect once. The KeyValue
// writes of a connection that succeed take effect in the order of their arrival: see stream.
package backend

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
)

// Submit hands a request to the node in this process, which calls done once, on any goroutine. It
// reports false, and does nothing, if the request is another node's to answer.
type Submit func(principal string, m *nats.Msg, done func(*nats.Msg)) bool

// Request is one request to the store.
type Request struct {
	Principal string
	Sender    fair.Sender
	Reply     string // the client's reply subject, by which the node identifies an anonymous sender
	Subject   string
	Bucket    string // of a write to a bucket
	Write     bool
	// MsgID and Note are optional.
	MsgID, Note string
	// MayBeRepeat says that the body has an id of the client's, so an earlier copy may have taken effect.
	MayBeRepeat bool
	// Plain says that no client waits for a write, or would repeat it. It then outlasts an overload, and waits for a
	// leader longer than message ids are remembered, so the cluster must check id floors.
	Plain bool
	// Timeout, if not 0, is how long the node in this process may work on a read. It does not extend
	// the wait for a leader or for another node.
	Timeout time.Duration

	inTurn bool // it is made by a function of Exclusively
}

// Backend may be used from any goroutine.
type Backend struct {
	submit    Submit
	forwarder *forwarder
}

// New returns a backend whose conn may send requests for principals. It forwards while Run runs.
// term returns that of the leader, or 0 while there is none to send writes to.
func New(submit Submit, term func() uint64, conn *nats.Conn, scale timing.Scale) (*Backend, error) {
	b := &Backend{submit: submit}
	var err error
	b.forwarder, err = newForwarder(conn, b.local, term, scale)
	return b, err
}

// StampWith gives every request the node's stamp, which its repeats keep. It must precede the first request.
func (b *Backend) StampWith(now func() stamp.Stamp) { b.forwarder.stamp = now }

// Run forwards requests until ctx ends.
func (b *Backend) Run(ctx context.Context) { b.forwarder.run(ctx) }

// call is a request in progress. One goroutine at a time owns it.
type call struct {
	Request
	body     []byte
	done     func(*nats.Msg, error)
	deadline time.Time
	stamp    stamp.Stamp // the node's when the call began
	retried  bool        // after a refusal
	unknown  bool        // an earlier attempt may have taken effect
	// refusal is why the last attempt has failed, if the call is to be repeated.
	refusal *api.Error
	// stream is nil for a call that keeps no order and was submitted to this node at once.
	stream *stream
	number uint64 // in stream
	// oldest says that no earlier message of its stream was unanswered when its own was answered.
	oldest bool
	term   uint64 // in which its last message was sent
	// follows are calls of other streams that must end before this one starts; those are followed. joined says that it
	// has a reply subject, and is in the shared stream.
	follows                 []*call
	followed, joined, ended bool
	// exclusive is set for a call that is no request: see Backend.Exclusively. exclusiveBytes is its memory.
	exclusive      func(Request) (*nats.Msg, error)
	exclusiveBytes int
}

// ordered reports whether the call keeps its order with the other such calls of its connection.
func (c *call) ordered() bool { return c.Subject == api.SubjectBucketWrite && !c.inTurn }

// protobuf and protobufOrdered are the headers of most requests. Nobody changes them.
var (
	protobuf        = nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
	protobufOrdered = nats.Header{api.HeaderContentType: {api.ContentProtobuf}, api.HeaderOrdered: {"true"}}
)

func (c *call) header() nats.Header {
	h := protobuf
	if c.ordered() {
		h = protobufOrdered
	}
	stamped := c.stamp != stamp.Stamp{} && (c.MsgID != "" || c.MayBeRepeat || c.Principal != "")
	if c.MsgID == "" && c.Note == "" && !stamped {
		return h
	}
	h = maps.Clone(h)
	if c.MsgID != "" {
		h[api.HeaderMsgID] = []string{c.MsgID}
	}
	if stamped {
		h[stamp.Header] = []string{c.stamp.String()}
	}
	if c.Note != "" {
		h[api.HeaderNote] = []string{c.Note}
	}
	return h
}

// Go starts a request and does not block. It is done with ask when it returns. done is called once
// unless the node stops, and must not block either.
func (b *Backend) Go(r Request, ask proto.Message, done func(*nats.Msg, error)) {
	body, err := proto.Marshal(ask)
	if err != nil {
		done(nil, api.Errorf(api.KindBadRequest, "%v", err))
		return
	}
	c := &call{Request: r, body: body, done: done, stamp: b.forwarder.stamp(), deadline: b.forwarder.deadline(r.Plain, time.Now())}
	if c.ordered() || !b.local(c) {
		b.forwarder.add(c)
	}
}

// Exclusively runs a function in place of a write: after the connection's earlier writes have ended, and
// before its later ones begin. The function has a goroutine of its own, holds about bytes until then, and
// gets a request that does not wait for its turn again. done is as for Go.
func (b *Backend) Exclusively(r Request, bytes int, run func(Request) (*nats.Msg, error), done func(*nats.Msg, error)) {
	b.forwarder.add(&call{Request: r, exclusive: run, exclusiveBytes: bytes, done: done, deadline: b.forwarder.deadline(r.Plain, time.Now())})
}

func (b *Backend) local(c *call) bool {
	m := &nats.Msg{Subject: c.Subject, Header: c.header(), Data: c.body}
	if c.Timeout > 0 {
		m.Header = maps.Clone(m.Header)
		m.Header.Set(api.HeaderTimeout, c.Timeout.String())
	}
	// The node would take a new sender for known by now, and keeps the order only of one sender.
	if !c.Sender.New() && !c.joined {
		m.Reply = c.Reply
	}
	return b.submit(c.Principal, m, func(reply *nats.Msg) {
		b.forwarder.settle(c, reply, nil)
	})
}

// Call makes a request and waits for its response.
func (b *Backend) Call(ctx context.Context, r Request, ask, response proto.Message) error {
	reply, err := b.Do(ctx, r, ask)
	return Decode(reply, err, response)
}

// Do makes a request and waits for its reply.
func (b *Backend) Do(ctx context.Context, r Request, ask proto.Message) (*nats.Msg, error) {
	type outcome struct {
		reply *nats.Msg
		err   error
	}
	done := make(chan outcome, 1)
	b.Go(r, ask, func(reply *nats.Msg, err error) { done <- outcome{reply, err} })
	select {
	case o := <-done:
		return o.reply, o.err
	case <-ctx.Done():
		return nil, api.Errorf(api.KindUnavailable, "the request was canceled, and may have taken effect")
	}
}

// Decode reads the outcome of Go.
func Decode(reply *nats.Msg, err error, response proto.Message) error {
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(reply.Data, response); err != nil {
		return api.Errorf(api.KindInternal, "the store's response is not a %T: %v", response, err)
	}
	return nil
}

// fail ends a call. An error that precedes the lookup of the message id says nothing about earlier
// attempts.
func (c *call) fail(e *api.Error) {
	early := e.Kind.Retryable() || e.Kind == api.KindNoSpace || e.Kind == api.KindUnauthenticated || e.Kind == api.KindUnknownOperation
	if c.Write && (e.Kind.Unknown() || (c.unknown && early)) {
		e = &api.Error{Kind: api.KindTimeout, Message: fmt.Sprintf("the write may have taken effect: read the key before sending it again (%v)", e)}
	}
	c.done(nil, e)
}
