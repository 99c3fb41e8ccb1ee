package backend

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/internal/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
)

const (
	// forwardedBytesMax bounds the requests of a single sender that wait for another node, each with callBytes of overhead.
	forwardedBytesMax = 64 << 20
	callBytes         = 1 << 10
	// batchPartBytes bounds a write that shares a message.
	batchPartBytes = 16 << 10
	// inFlightMax and inFlightBytesMax bound what has been sent and not answered. The rest waits here,
	// where senders take turns, and it is neither refused nor repeated.
	inFlightMax      = 1024
	inFlightBytesMax = 8 << 20
	// An unanswered message is sent again as soon as there is another leader. Otherwise it waits for
	// repeatAfter, or longer if answers are slow: repeating would only add to the load.
	repeatAfter = 2 * time.Second
	// busyPatience replaces patience while other messages are being answered.
	busyPatience = 30 * time.Second
	// lastAttempt is the time that must be left for an attempt after a refusal.
	lastAttempt = 400 * time.Millisecond
	// retryPause precedes the attempt after a refusal.
	retryPause = 50 * time.Millisecond
)

var (
	errBacklog = api.Errorf(api.KindOverloaded, "this client has more requests waiting for the leader than its share: try again later")
	errNobody  = api.Errorf(api.KindNoLeader, "no node accepted the request: check that a majority of the nodes is running")
	errSilent  = api.Errorf(api.KindTimeout, "no node responded")
)

// forwarder sends requests over the bus. Writes of one principal that wait together share a message.
type forwarder struct {
	conn  *nats.Conn
	local func(*call) bool
	term  func() uint64
	inbox string
	wake  wait.Signal
	bytes *fair.Pool // of the calls in queue, paused and sent

	mu     sync.Mutex
	queue  fair.Queue[*call]
	paused []*call // until the next tick
	sent   map[uint64]*message
	lastID uint64
	// inFlight and inFlightBytes count the calls in sent.
	inFlight, inFlightBytes int
	answered                time.Time     // when a message was last answered
	latency                 time.Duration // of recent answers
}

// message is a batch, or one call by itself. An answer to any of its attempts counts.
type message struct {
	calls      []*call
	msg        *nats.Msg
	sent, last time.Time // of the first attempt and of the latest
	term       uint64    // at the latest
	repeats    int
}

func newForwarder(conn *nats.Conn, local func(*call) bool, term func() uint64) (*forwarder, error) {
	f := &forwarder{conn: conn, local: local, term: term, inbox: nats.NewInbox() + ".", wake: wait.NewSignal(), sent: map[uint64]*message{}}
	f.bytes = fair.NewPool(forwardedBytesMax)
	_, err := conn.Subscribe(f.inbox+"*", f.receive)
	return f, err
}

func (f *forwarder) enqueue(c *call) { f.add(c, false) }

func (f *forwarder) add(c *call, pause bool) {
	if _, ok := f.bytes.Take(c.Sender, int64(c.size())); !ok {
		c.fail(errBacklog)
		return
	}
	f.mu.Lock()
	if pause {
		f.paused = append(f.paused, c)
	} else {
		f.queue.Push(c.Sender, c)
	}
	f.mu.Unlock()
	f.wake.Notify()
}

func (c *call) size() int { return len(c.body) + callBytes }

// release must be called for calls that leave the forwarder.
func (f *forwarder) release(calls []*call) {
	for _, c := range calls {
		f.bytes.Add(c.Sender, -int64(c.size()))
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
		queue, busy := f.admit()
		for _, calls := range batches(queue) {
			f.send(calls)
		}
		if tick == nil && busy {
			tick = time.After(retryPause)
		}
	}
}

// admit takes the calls from the queue that may be in flight. busy tells that any call is left.
func (f *forwarder) admit() (calls []*call, busy bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.queue.Len() > 0 && f.inFlight < inFlightMax && f.inFlightBytes < inFlightBytesMax {
		c := f.queue.Pop()
		calls, f.inFlight, f.inFlightBytes = append(calls, c), f.inFlight+1, f.inFlightBytes+c.size()
	}
	return calls, f.bytes.Used() > 0
}

// expired removes the queued calls whose time is up. mu is locked.
func (f *forwarder) expired(now time.Time) (calls []*call) {
	var rest fair.Queue[*call]
	for f.queue.Len() > 0 {
		if c := f.queue.Pop(); now.After(c.deadline) {
			calls = append(calls, c)
		} else {
			rest.Push(c.Sender, c)
		}
	}
	f.queue = rest
	return calls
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
	f.mu.Lock()
	first, now, answered := calls[0], time.Now(), f.answered
	f.mu.Unlock()
	for _, c := range calls {
		if c.Write && c.MsgID == "" {
			c.MsgID = nuid.Next()
		}
		if !c.retried && answered.Add(patience).After(c.deadline) { // the time in a queue that moves does not count
			c.deadline = now.Add(patience)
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
	f.mu.Lock()
	f.lastID++
	id := f.lastID
	m.Reply = f.inbox + strconv.FormatUint(id, 10)
	f.sent[id] = &message{calls: calls, msg: m, sent: now, last: now, term: f.term()}
	f.mu.Unlock()
	if err == nil {
		err = f.conn.PublishMsg(m)
	}
	if err != nil {
		for _, c := range f.take(id, false) {
			c.fail(api.Errorf(api.KindUnavailable, "cannot forward the request: %v", err))
		}
	}
}

// take returns the calls of a message, unless it has been answered or given up.
func (f *forwarder) take(id uint64, answered bool) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.sent[id]
	if m == nil {
		return nil
	}
	delete(f.sent, id)
	f.release(m.calls)
	for _, c := range m.calls {
		f.inFlight, f.inFlightBytes = f.inFlight-1, f.inFlightBytes-c.size()
		c.unknown = c.unknown || m.repeats > 0
	}
	if answered {
		f.answered = time.Now()
		f.latency += (f.answered.Sub(m.sent) - f.latency) / 8
	}
	if f.queue.Len() > 0 {
		f.wake.Notify()
	}
	return m.calls
}

func (f *forwarder) receive(reply *nats.Msg) {
	id, _ := strconv.ParseUint(reply.Subject[len(f.inbox):], 10, 64) // no message has the id 0
	nobody := reply.Header.Get("Status") == "503"
	refused := api.ParseError(reply.Header, reply.Data)
	calls := f.take(id, !nobody && (refused == nil || !refused.Kind.Retryable()))
	var batch kvpb.Batch
	switch {
	case len(calls) == 0:
	case nobody:
		for _, c := range calls {
			f.retry(c, errNobody)
		}
	case len(calls) == 1 || refused != nil:
		for _, c := range calls {
			f.settle(c, reply)
		}
	case proto.Unmarshal(reply.Data, &batch) != nil || len(batch.Parts) != len(calls):
		for _, c := range calls {
			c.fail(api.Errorf(api.KindInternal, "the leader's reply to a batch is malformed"))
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
	if !e.Kind.Retryable() || e.Kind == api.KindOverloaded || unsafe || time.Until(c.deadline) < lastAttempt {
		c.fail(e)
		return
	}
	c.retried, c.unknown = true, c.unknown || e.Kind.Unknown()
	f.add(c, true)
}

// repeat starts the attempts that are due, and fails the calls whose time is up.
func (f *forwarder) repeat(now time.Time) {
	var again []*nats.Msg
	var lost []uint64
	f.mu.Lock()
	term, stalled := f.term(), now.Sub(f.answered) > patience
	for _, id := range slices.Sorted(maps.Keys(f.sent)) {
		switch m := f.sent[id]; {
		case now.After(m.calls[len(m.calls)-1].deadline) && (stalled || now.Sub(m.sent) > busyPatience):
			lost = append(lost, id)
		case term != 0 && term != m.term, now.Sub(m.last) > max(repeatAfter, 3*f.latency):
			m.repeats, m.last, m.term, again = m.repeats+1, now, term, append(again, m.msg)
		}
	}
	var unsent []*call
	if stalled {
		unsent = f.expired(now)
	}
	paused := f.paused
	f.paused = nil
	f.release(unsent)
	f.release(paused)
	f.mu.Unlock()

	for _, m := range again {
		_ = f.conn.PublishMsg(m) // as if it were lost
	}
	for _, id := range lost {
		for _, c := range f.take(id, false) {
			c.fail(errSilent)
		}
	}
	for _, c := range unsent {
		c.fail(errNobody)
	}
	for _, c := range paused {
		if !f.local(c) { // this node may lead by now
			f.enqueue(c)
		}
	}
}
