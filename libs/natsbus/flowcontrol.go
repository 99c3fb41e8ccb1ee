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

	received int64         // the server's count of messages at the last step
	linger   time.Duration // for how long the connections are still inspected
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
	for last := time.Now(); f.srv.Running(); {
		now := time.Now()
		pause := f.step(now.Sub(last), count())
		last = now
		time.Sleep(pause)
	}
}

// step takes the time since the last step and the server's count of messages, and returns the time
// until the next step.
//
// Invariant: a paused connection stays in f.flows, because only its flow can resume it. So the
// connections are inspected once more before they are forgotten, however late that step is.
func (f *flowControl) step(elapsed time.Duration, received int64) time.Duration {
	messages := received - f.received
	f.received = received
	busy := fast(messages, elapsed)
	if !busy && f.flows == nil {
		return flowIdlePoll
	}
	f.linger -= elapsed
	if f.inspect(elapsed, messages) || busy {
		f.linger = flowLinger
	}
	if f.linger <= 0 {
		f.flows = nil
		return flowIdlePoll
	}
	return flowPoll + time.Duration(len(f.flows))*flowPollEach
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
	for id, w := range f.flows {
		if flows[id] == nil { // it has closed, or is logging in again
			w.paused.Store(false)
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
