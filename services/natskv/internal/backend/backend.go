// Package backend sends requests to the store in the name of a client. The node in this process gets them by a function call, and
// relays writes to the leader. If it answers no reads, as while it lags, those go to another node over the bus. The successful
// KeyValue writes of a connection take effect in the order of their arrival: see the type stream.
package backend

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Submit passes a request to the node in this process, which calls done once, on any goroutine. It returns false, and does
// nothing, if another node must answer a read. A write without m.Reply has no client that waits for it or would retry it, so the node
// retries it for longer.
type Submit func(principal string, m *nats.Msg, done func(*nats.Msg)) bool

// Request is one request to the store.
type Request struct {
	Principal string
	Sender    fair.Sender
	Reply     string // the client's reply subject, by which the node identifies an anonymous sender
	Subject   string
	Bucket    string // the bucket of a write
	Write     bool
	Note      string // optional
	// MayBeRepeat says that the body has a duplicate id from the client, so an earlier copy of the write may have taken effect.
	MayBeRepeat bool
	// Timeout, if not 0, is how long the node in this process may work on a read. It does not extend
	// the wait for a leader or for another node.
	Timeout time.Duration

	inTurn bool // the request comes from a function that Exclusively runs
}

// Backend sends requests to the store. It may be used from any goroutine.
type Backend struct {
	submit Submit
	stamp  func() stamp.Stamp
	conn   *nats.Conn
	timing timing.Scale
	bytes  *fair.Pool // see admit

	mu      sync.Mutex
	streams map[streamKey]*stream // the streams of connections that have unanswered writes
	plain   map[bucketKey]int     // counts the unfinished writes without a reply subject
	joined  map[streamKey]*call   // a connection's last write, while that is unfinished and in the shared stream
}

// New returns a Backend. now returns the node's current stamp: each request is stamped when it begins, and its retries keep that
// stamp. conn must be allowed to send requests in the name of principals.
func New(submit Submit, now func() stamp.Stamp, conn *nats.Conn, scale timing.Scale) *Backend {
	return &Backend{
		submit: submit, stamp: now, conn: conn, timing: scale, bytes: fair.NewPool(max(waitingBytesMax, fair.BurstBytes())),
		streams: map[streamKey]*stream{}, plain: map[bucketKey]int{}, joined: map[streamKey]*call{},
	}
}

// call is a request in progress. One goroutine at a time owns it.
type call struct {
	Request
	body     []byte
	done     func(*nats.Msg, error)
	deadline time.Time   // for its retries
	stamp    stamp.Stamp // the node's stamp when the call began
	charged  int64       // its part of Backend.bytes
	stream   *stream     // the queue that it is in, or nil if it keeps no order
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

// protobuf is the header of most reads. It is shared, and must not be modified.
var protobuf = nats.Header{api.HeaderContentType: {api.ContentProtobuf}}

func (c *call) header() nats.Header {
	stamped := c.MayBeRepeat || c.Principal != ""
	if !c.Write && !stamped {
		return protobuf
	}
	h := nats.Header{api.HeaderContentType: protobuf[api.HeaderContentType]}
	if c.Write {
		h[api.HeaderSender] = []string{c.sender()}
	}
	if stamped {
		h[stamp.Header] = []string{c.stamp.String()}
	}
	if c.Note != "" {
		h[api.HeaderNote] = []string{c.Note}
	}
	return h
}

// sender returns the name of the connection within which the node keeps the order of a write. All writes in the shared stream have
// the same. So do those whose connection was new when they arrived (fair.Sender.New), because the node would take it for a known one
// by now, and give it a share of its own.
func (c *call) sender() string {
	if c.joined || c.Sender.New() {
		return ""
	}
	return fair.Inbox(c.Reply)
}

// Go starts a request and does not block. It does not use ask after it returns. done is called once, unless the node stops, and
// must not block.
func (b *Backend) Go(r Request, ask proto.Message, done func(*nats.Msg, error)) {
	body, err := proto.Marshal(ask)
	if err != nil {
		done(nil, api.Errorf(api.KindBadRequest, "%v", err))
		return
	}
	c := &call{Request: r, body: body, done: done, stamp: b.stamp()}
	if !r.MayBeRepeat { // no earlier copy of the write exists, so it may get the floor of the time at which it leaves its stream
		c.stamp.Floor = 0
	}
	if c.ordered() {
		b.add(c)
		return
	}
	// By default, that is below the five seconds for which most clients wait, so that they get the reason instead of a timeout.
	c.deadline = time.Now().Add(2 * b.timing.LeaderWait())
	b.attempt(c)
}

// Exclusively queues the function run as if it were a write: it runs after the connection's earlier writes have ended, and before
// its later writes begin. It runs on its own goroutine. For its own requests, it gets a copy of r that bypasses the connection's
// queue. bytes is the memory that the function holds while it waits. done is as for Backend.Go.
func (b *Backend) Exclusively(r Request, bytes int, run func(Request) (*nats.Msg, error), done func(*nats.Msg, error)) {
	b.add(&call{Request: r, exclusive: run, exclusiveBytes: bytes, done: done})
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
