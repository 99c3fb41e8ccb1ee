package natsbus

import (
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

const (
	// A connection that sends more than flowFastPerSecond messages is paused when flowWindow of them are
	// unanswered, until half as many are.
	flowWindow        = 4096
	flowFastPerSecond = 5000
	// Messages may have no reply at all. So they are forgotten if a paused connection gets fewer than
	// flowFastPerSecond for flowPatience.
	flowPatience = 250 * time.Millisecond

	// The server has no hook for messages, so its counter is polled every flowIdlePoll. While it gets
	// messages fast, and for flowLinger afterwards, the connections are inspected every flowPoll and
	// flowPollEach for each of them.
	flowIdlePoll = 50 * time.Millisecond
	flowPoll     = 5 * time.Millisecond
	flowPollEach = 5 * time.Microsecond
	flowLinger   = time.Second
)

// flowControl applies backpressure to a client that sends requests without waiting for replies. The
// server would read them all, and queue them on the route that every client needs to reach the leader.
// Instead, they wait in the client's own socket.
//
// Every message to a connection counts as a reply. Leaf nodes are exempt, because they have many clients.
type flowControl struct {
	srv    *server.Server
	shares *shares
	flows  map[uint64]*flow // by connection id
}

// flow is the state of one connection.
type flow struct {
	conn                server.ClientAuthentication
	count               func() (received, delivered int64)
	received, delivered int64
	unanswered          int64

	paused atomic.Bool
	// While it is paused: for how long, and how many messages it got meanwhile.
	waited  time.Duration
	replies int64
}

func fast(messages int64, in time.Duration) bool {
	return float64(messages) > flowFastPerSecond*in.Seconds()
}

// run returns when the server has stopped.
func (f *flowControl) run() {
	count := natsx.ClientMessages(f.srv)
	var received int64
	var busy time.Time
	for last := time.Now(); f.srv.Running(); {
		now, before := time.Now(), received
		elapsed := now.Sub(last)
		if received, last = count(), now; fast(received-before, elapsed) {
			busy = now
		}
		if now.Sub(busy) < flowLinger {
			if f.inspect(elapsed, received-before) {
				busy = now
			}
			time.Sleep(flowPoll + time.Duration(len(f.flows))*flowPollEach)
		} else {
			f.flows = nil
			time.Sleep(flowIdlePoll)
		}
	}
}

// inspect pauses and resumes connections, and reports whether any is paused. All of them together
// have sent so many messages in the elapsed time.
func (f *flowControl) inspect(elapsed time.Duration, messages int64) (paused bool) {
	owners := f.shares.all()
	flows := make(map[uint64]*flow, len(owners))
	for id := range owners {
		if w := f.flows[id]; w != nil {
			flows[id] = w
			paused = w.update(elapsed) || paused
		} else if c := f.srv.GetClient(id); c != nil {
			w = &flow{conn: c, count: natsx.Messages(c)}
			w.received, w.delivered = w.count()
			w.unanswered = min(max(w.received-w.delivered, 0), messages)
			flows[id] = w
		}
	}
	f.flows = flows
	return paused
}

// update pauses or resumes the connection, and reports whether it is paused.
func (w *flow) update(elapsed time.Duration) bool {
	received, delivered := w.count()
	sent, replies := received-w.received, delivered-w.delivered
	w.received, w.delivered, w.unanswered = received, delivered, max(w.unanswered+sent-replies, 0)
	if !w.paused.Load() {
		if w.unanswered > flowWindow && fast(sent, elapsed) {
			w.waited, w.replies = 0, 0
			w.paused.Store(true)
			go natsx.PauseReading(w.conn, func() bool { time.Sleep(time.Millisecond); return w.paused.Load() })
		}
		return w.paused.Load()
	}
	w.waited, w.replies = w.waited+elapsed, w.replies+replies
	if w.waited >= flowPatience {
		if !fast(w.replies, w.waited) {
			w.unanswered = 0
		}
		w.waited, w.replies = 0, 0
	}
	w.paused.Store(w.unanswered > flowWindow/2)
	return w.paused.Load()
}
