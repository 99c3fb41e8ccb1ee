package backend

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
)

const (
	// forwardedBytesMax bounds the requests that wait for another node, each with callBytes of overhead.
	forwardedBytesMax = 64 << 20
	callBytes         = 1 << 10
	// batchPartBytes bounds a write that shares a message.
	batchPartBytes = 16 << 10
	// firstAttempt is how long a forwarded request may stay unanswered, as when it was lost with a
	// leader. It doubles with each attempt.
	firstAttempt = 400 * time.Millisecond
	// retryPause precedes the attempt after a refusal.
	retryPause = 50 * time.Millisecond
)

var (
	errBacklog = api.Errorf(api.KindOverloaded, "too many requests wait for the leader: try again later")
	errNobody  = api.Errorf(api.KindNoLeader, "no node takes the request: check that a majority of the nodes runs")
	errSilent  = api.Errorf(api.KindTimeout, "no node has answered")
)

// forwarder sends requests over the bus. Writes of one principal that wait together share a message.
type forwarder struct {
	conn  *nats.Conn
	local func(*call) bool
	inbox string
	wake  chan struct{}

	mu     sync.Mutex
	queue  []*call
	paused []*call // until the next tick
	sent   map[uint64]*message
	lastID uint64
	bytes  int // of the calls in queue, paused and sent
}

// message is a batch, or one call by itself.
type message struct {
	calls   []*call
	expires time.Time
}

func newForwarder(conn *nats.Conn, local func(*call) bool) (*forwarder, error) {
	f := &forwarder{conn: conn, local: local, inbox: nats.NewInbox() + ".", wake: make(chan struct{}, 1), sent: map[uint64]*message{}}
	_, err := conn.Subscribe(f.inbox+"*", f.receive)
	return f, err
}

func (f *forwarder) enqueue(c *call) { f.add(&f.queue, c) }

func (f *forwarder) add(to *[]*call, c *call) {
	f.mu.Lock()
	full := f.bytes > forwardedBytesMax
	if !full {
		*to, f.bytes = append(*to, c), f.bytes+len(c.body)+callBytes
	}
	f.mu.Unlock()
	if full {
		c.fail(errBacklog)
		return
	}
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// release must be called, with mu locked, for calls that leave the forwarder.
func (f *forwarder) release(calls []*call) {
	for _, c := range calls {
		f.bytes -= len(c.body) + callBytes
	}
}

func (f *forwarder) run(ctx context.Context) {
	var tick <-chan time.Time // nil while nothing waits
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case now := <-tick:
			tick = nil
			f.repeat(now)
		}
		f.mu.Lock()
		queue, busy := f.queue, f.bytes > 0
		f.queue = nil
		f.mu.Unlock()
		for _, calls := range batches(queue) {
			f.send(calls)
		}
		if tick == nil && busy {
			tick = time.After(retryPause)
		}
	}
}

// batches groups calls, and keeps the order of each principal's.
func batches(queue []*call) (all [][]*call) {
	open := map[string]int{}
	for _, c := range queue {
		i, ok := open[c.Principal]
		switch {
		case c.Subject != api.SubjectBucketWrite || len(c.body) > batchPartBytes:
			delete(open, c.Principal)
			all = append(all, []*call{c})
		case ok && len(all[i]) < api.MaxBatchParts:
			all[i] = append(all[i], c)
		default:
			open[c.Principal] = len(all)
			all = append(all, []*call{c})
		}
	}
	return all
}

func (f *forwarder) send(calls []*call) {
	first, attempts := calls[0], 0
	for _, c := range calls {
		if attempts = max(attempts, c.attempts); c.Write && c.MsgID == "" {
			c.MsgID = nuid.Next()
		}
	}
	m := &nats.Msg{Subject: first.Subject, Header: first.header(), Data: first.body}
	var err error
	if len(calls) > 1 {
		batch := &kvpb.Batch{Parts: make([]*kvpb.BatchPart, len(calls))}
		for i, c := range calls {
			batch.Parts[i] = kvpb.NewBatchPart(c.Subject, c.header(), c.body)
		}
		m.Subject, m.Header = api.SubjectBatchLeader, protobuf
		m.Data, err = proto.Marshal(batch)
	}
	m.Subject = natsbus.As(first.Principal) + m.Subject
	wait := min(firstAttempt<<min(attempts, 2), max(firstAttempt, time.Until(first.deadline)))
	f.mu.Lock()
	f.lastID++
	id := f.lastID
	f.sent[id] = &message{calls, time.Now().Add(wait)}
	f.mu.Unlock()
	if m.Reply = f.inbox + strconv.FormatUint(id, 10); err == nil {
		err = f.conn.PublishMsg(m)
	}
	if err != nil {
		for _, c := range f.take(id) {
			c.fail(api.Errorf(api.KindUnavailable, "cannot pass the request on: %v", err))
		}
	}
}

// take returns the calls of a message, unless it has been answered or has expired.
func (f *forwarder) take(id uint64) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.sent[id]
	if m == nil {
		return nil
	}
	delete(f.sent, id)
	f.release(m.calls)
	return m.calls
}

func (f *forwarder) receive(reply *nats.Msg) {
	id, _ := strconv.ParseUint(reply.Subject[len(f.inbox):], 10, 64) // no message has the id 0
	calls := f.take(id)
	var batch kvpb.Batch
	switch {
	case len(calls) == 0:
	case reply.Header.Get("Status") == "503":
		for _, c := range calls {
			f.retry(c, errNobody)
		}
	case len(calls) == 1 || api.ParseError(reply.Header, reply.Data) != nil:
		for _, c := range calls {
			f.settle(c, reply)
		}
	case proto.Unmarshal(reply.Data, &batch) != nil || len(batch.Parts) != len(calls):
		for _, c := range calls {
			c.fail(api.Errorf(api.KindInternal, "the leader's answer to a batch is malformed"))
		}
	default:
		for i, part := range batch.Parts {
			f.settle(calls[i], &nats.Msg{Header: part.Header(), Data: part.Body})
		}
	}
}

// settle takes the answer to an attempt.
func (f *forwarder) settle(c *call, reply *nats.Msg) {
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		f.retry(c, e)
		return
	}
	c.done(reply, nil)
}

// retry schedules another attempt if that is safe and may help. An overloaded node is left alone.
func (f *forwarder) retry(c *call, e *api.Error) {
	unsafe := c.Write && c.MsgID == "" && e.Kind.Unknown()
	if !e.Kind.Retryable() || e.Kind == api.KindOverloaded || unsafe || time.Until(c.deadline) < firstAttempt {
		c.fail(e)
		return
	}
	if e.Kind.Unknown() {
		c.unknown = true
		c.attempts++
	}
	f.add(&f.paused, c)
}

// repeat starts the attempts that are due.
func (f *forwarder) repeat(now time.Time) {
	var expired []uint64
	f.mu.Lock()
	for id, m := range f.sent {
		if now.After(m.expires) {
			expired = append(expired, id)
		}
	}
	f.mu.Unlock()
	slices.Sort(expired)
	for _, id := range expired {
		for _, c := range f.take(id) {
			f.retry(c, errSilent)
		}
	}
	f.mu.Lock()
	paused := f.paused
	f.paused = nil
	f.release(paused)
	f.mu.Unlock()
	for _, c := range paused {
		if !f.local(c) { // this node may lead by now
			f.enqueue(c)
		}
	}
}
