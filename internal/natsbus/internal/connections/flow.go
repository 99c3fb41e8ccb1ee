package connections

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The loop of RunFlowControl polls every flowPollMin while any connection sends more than windowMessages per second. Otherwise it
// backs off to flowPollMax, as long as any client sends. It waits an extra flowPollEach for each connection that it has inspected.
// It does not use wait.Cooldown, which makes longer pauses when the processors are busy, as they are during a flood of messages.
const (
	flowPollMin  = 5 * time.Millisecond
	flowPollMax  = 50 * time.Millisecond
	flowPollEach = 5 * time.Microsecond
)

// flowController is the state of the loop in RunFlowControl.
type flowController struct {
	srv              *server.Server
	owners           *Owners
	subscriptionsMax int // the subscription limit of a connection, unless restrict has lowered it
	inboxShare       int // the number of inbox subscriptions that one Owner may have

	uninspected int64 // the number of messages and subscription changes since the connections were last inspected
	inspected   int   // the number of connections that the last step has inspected
	watchful    bool  // a connection was paused or had many inboxes at the last inspection
}

// RunFlowControl enforces flow control until the server has stopped. It pauses connections that send too fast, and refuses further
// subscriptions of connections that have too many inboxes. A connection may have subscriptionsMax subscriptions, and each Owner
// (a user or a program) may have inboxShare inboxes. reads is notified when the server has read from a client.
func RunFlowControl(srv *server.Server, owners *Owners, reads wait.Signal, subscriptionsMax, inboxShare int) {
	c := &flowController{srv: srv, owners: owners, subscriptionsMax: subscriptionsMax, inboxShare: inboxShare}
	count, poll := natsx.ClientMessages(srv), wait.Backoff{First: flowPollMin, Max: flowPollMax}
	var last time.Time
	var lastMessages, lastSubscriptions int64
	for srv.Running() {
		now, messages, subscriptions := time.Now(), count(), int64(srv.NumSubscriptions())
		events := messages - lastMessages + max(subscriptions-lastSubscriptions, lastSubscriptions-subscriptions)
		soon := c.step(now.Sub(last), events)
		if soon {
			poll.Reset()
		}
		last, lastMessages, lastSubscriptions = now, messages, subscriptions
		if !soon && !c.watchful {
			select {
			case <-reads:
				last = time.Now() // the idle time must not lower the measured rate of a burst
			case <-time.After(wait.Aligned(wait.Tick)): // poll anyway, because not every connection's reads can be intercepted
				continue
			}
		}
		time.Sleep(max(poll.Next(), flowPollMin+time.Duration(c.inspected)*flowPollEach))
	}
}

// step inspects the connections if necessary, and reports whether the next step should follow soon. elapsed is the time since the
// last step, and events is the number of messages and subscription changes in that time.
//
// On a quiet server, step inspects the connections only after enough messages that a single connection could have more than
// windowMessages unanswered. Invariant: while a connection is paused, every step inspects the connections, because nothing else
// resumes a paused one.
func (c *flowController) step(elapsed time.Duration, events int64) (soon bool) {
	c.uninspected, c.inspected = c.uninspected+events, 0
	if !c.watchful && c.uninspected <= windowMessages && !fast(events, elapsed) {
		return false
	}
	c.uninspected, c.watchful = 0, false
	var subscribers []*ownedConnection
	for _, conn := range c.owners.clients(c.srv) {
		c.inspected++
		received, delivered, subscriptions := conn.count()
		conn.countInboxes(subscriptions)
		if conn.inboxes > 0 || conn.restricted {
			subscribers = append(subscribers, conn)
		}
		t := windowTraffic{elapsed: elapsed, sent: received - conn.received, replies: delivered - conn.delivered}
		t.fast = fast(min(t.sent, events), elapsed) // t.sent may include messages from earlier steps that did not inspect
		conn.received, conn.delivered = received, delivered
		soon = conn.window.update(t) || soon
		conn.setPaused(conn.window.full)
		c.watchful = c.watchful || conn.window.full || conn.inboxes > windowMessages
	}
	c.watchful = c.restrict(subscribers) || c.watchful
	return soon
}

// setPaused stops or resumes the server's reading of the connection. A pause can begin only when the server's read in progress
// ends, which on an idle connection can take long. So setPaused waits for the read in the background, with at most one goroutine
// per connection.
func (c *ownedConnection) setPaused(paused bool) {
	c.paused.Store(paused)
	if paused && c.pausing.CompareAndSwap(false, true) {
		go func() {
			defer c.pausing.Store(false)
			natsx.PauseReading(c.client, func() bool {
				time.Sleep(wait.PauseMin)
				return c.paused.Load()
			})
		}()
	}
}
