// Package backend sends requests to the store in the name of a client. The node in this process gets the requests by a function
// call. A request that another node must answer, such as a write on a follower, is forwarded over the bus in a batch. A forwarded
// write is retried with a message id, so that it takes effect only once. The successful KeyValue writes of a connection take
// effect in the order of their arrival: see the type stream.
package backend

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Submit passes a request to the node in this process, which calls done once, on any goroutine. It returns false, and does
// nothing, if another node must answer the request.
type Submit func(principal string, m *nats.Msg, done func(*nats.Msg)) bool

// Request is one request to the store.
type Request struct {
	Principal string
	Sender    fair.Sender
	Reply     string // the client's reply subject, by which the node identifies an anonymous sender
	Subject   string
	Bucket    string // the bucket of a write
	Write     bool
	// MsgID and Note are optional.
	MsgID, Note string
	// MayBeRepeat says that the body has a duplicate id from the client, so an earlier copy of the write may have taken effect.
	MayBeRepeat bool
	// Plain says that the write has no reply subject, so no client waits for it or would retry it. Such a write is retried during
	// an overload, and may wait for a leader for longer than message ids are remembered. Plain therefore requires a cluster
	// version that refuses late writes by their stamps (see package stamp).
	Plain bool
	// Timeout, if not 0, is how long the node in this process may work on a read. It does not extend
	// the wait for a leader or for another node.
	Timeout time.Duration

	inTurn bool // the request comes from a function that Exclusively runs
}

// Backend sends requests to the store. It may be used from any goroutine.
type Backend struct {
	submit    Submit
	forwarder *forwarder
}

// New returns a Backend, which forwards requests while Run runs. conn must be allowed to send requests in the name of principals.
// term returns the leader's term, or 0 while there is no leader to send writes to.
func New(submit Submit, term func() uint64, conn *nats.Conn, scale timing.Scale) (*Backend, error) {
	b := &Backend{submit: submit}
	var err error
	b.forwarder, err = newForwarder(conn, b.local, term, scale)
	return b, err
}

// StampWith sets the function that returns the node's current stamp. Each request is stamped when it begins, and its retries keep
// that stamp. Call it before the first request.
func (b *Backend) StampWith(now func() stamp.Stamp) { b.forwarder.stamp = now }

// Run forwards requests until ctx ends.
func (b *Backend) Run(ctx context.Context) { b.forwarder.run(ctx) }

// call is a request in progress. One goroutine at a time owns it.
type call struct {
	Request
	body     []byte
	done     func(*nats.Msg, error)
	deadline time.Time
	stamp    stamp.Stamp // the node's stamp when the call began
	retried  bool        // it has been retried after a refusal
	unknown  bool        // an earlier attempt may have taken effect
	// refusal is why the last attempt has failed, if the call is to be retried.
	refusal *api.Error
	// stream is the queue that the call is in. It is nil for a call that keeps no order and was submitted to this node at once.
	stream *stream
	number uint64 // its sequence number in stream
	// oldest says that when the NATS message with this call was answered, all earlier messages of the call's stream had been
	// answered.
	oldest bool
	term   uint64 // the leader's term when its last message was sent
	// follows lists the calls in other streams that must end before this call starts. followed says that this call is in the list
	// follows of another call. joined says that the call has a reply subject, but is in the stream that its principal's writes
	// without a reply subject share: see barrier.go.
	follows                 []*call
	followed, joined, ended bool
	// exclusive is the function of a call from Backend.Exclusively, and nil for an ordinary request. exclusiveBytes is the memory
	// that the function holds.
	exclusive      func(Request) (*nats.Msg, error)
	exclusiveBytes int
}

// ordered reports whether the call is a write that must stay in order with the other writes of its connection.
func (c *call) ordered() bool { return c.Subject == api.SubjectBucketWrite && !c.inTurn }

// protobuf and protobufOrdered are the headers of most requests. They are shared, and must not be modified.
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

// Go starts a request and does not block. It does not use ask after it returns. done is called once, unless the node stops, and
// must not block.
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

// Exclusively queues the function run as if it were a write: it runs after the connection's earlier writes have ended, and before
// its later writes begin. It runs on its own goroutine. For its own requests, it gets a copy of r that bypasses the connection's
// queue. bytes is the memory that the function holds while it waits. done is as for Backend.Go.
func (b *Backend) Exclusively(r Request, bytes int, run func(Request) (*nats.Msg, error), done func(*nats.Msg, error)) {
	b.forwarder.add(&call{Request: r, exclusive: run, exclusiveBytes: bytes, done: done, deadline: b.forwarder.deadline(r.Plain, time.Now())})
}

func (b *Backend) local(c *call) bool {
	m := &nats.Msg{Subject: c.Subject, Header: c.header(), Data: c.body}
	if c.Timeout > 0 {
		m.Header = maps.Clone(m.Header)
		m.Header.Set(api.HeaderTimeout, c.Timeout.String())
	}
	// Omit the reply subject if the call's sender was new (fair.Sender.New) when the call arrived. By now, the node would
	// identify that reply subject as a known sender, which counts as a different sender. The node keeps writes in order only
	// within one sender.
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

// Decode unmarshals a reply that Backend.Go or Backend.Do has produced into response. It returns err if that is not nil.
func Decode(reply *nats.Msg, err error, response proto.Message) error {
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(reply.Data, response); err != nil {
		return api.Errorf(api.KindInternal, "the store's response is not a %T: %v", response, err)
	}
	return nil
}

// fail ends a call with an error. If a write may have taken effect, the error says so. That is also the case if an earlier
// attempt may have taken effect, and the store has refused the last attempt before looking up its message id. Such a refusal says
// nothing about earlier attempts.
func (c *call) fail(e *api.Error) {
	if c.Write && (e.Kind.Unknown() || (c.unknown && e.Kind.BeforeDeduplication())) {
		e = &api.Error{Kind: api.KindTimeout, Message: fmt.Sprintf("the write may have taken effect: read the key before sending it again (%v)", e)}
	}
	c.done(nil, e)
}
