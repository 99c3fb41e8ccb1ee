// Package flowcontrol keeps one client from exhausting the resources that all clients of a NATS server share:
//   - the connections (Owners)
//   - the route to the leader (window)
//   - the memory for subscriptions (inboxes.go)
//   - the memory for large messages (Uploads)
//   - the queue of writes without a reply subject (Publishers)
//
// The server has no hooks for messages and subscriptions, so one loop polls its counters. It never
// pauses or restricts leaf nodes, because that would hit all of their clients.
package flowcontrol

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// The loop runs every pollMin while a connection is fast (see windowMessages), and backs off to pollMax while any client sends.
// It waits an extra pollEach for each connection that it has inspected. It does not use wait.Cooldown, which makes longer pauses
// when the processors are busy, as they are during a flood.
const (
	pollMin  = 5 * time.Millisecond
	pollMax  = 50 * time.Millisecond
	pollEach = 5 * time.Microsecond
)

// controller is the state of the loop.
type controller struct {
	srv              *server.Server
	owners           *Owners
	subscriptionsMax int // the limit of a connection that is not restricted
	inboxShare       int // the inboxes that an owner may have

	uninspected int64 // the messages and changes of subscriptions since the last inspection
	inspected   int   // the number of connections that the last step has inspected
	watchful    bool  // a connection was paused or had many inboxes at the last inspection
}

// Run pauses and restricts the connections of owners until the server has stopped. A connection may
// have subscriptionsMax subscriptions, and an owner inboxShare inboxes.
// reads is notified when the server has read from a client.
func Run(srv *server.Server, owners *Owners, reads wait.Signal, subscriptionsMax, inboxShare int) {
	c := &controller{srv: srv, owners: owners, subscriptionsMax: subscriptionsMax, inboxShare: inboxShare}
	count, poll := natsx.ClientMessages(srv), wait.Backoff{First: pollMin, Max: pollMax}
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
			case <-time.After(wait.Aligned(wait.Tick)): // not every connection's reads can be intercepted
				continue
			}
		}
		time.Sleep(max(poll.Next(), pollMin+time.Duration(c.inspected)*pollEach))
	}
}

// step inspects the connections if necessary, and reports whether the next step should follow soon. elapsed is the time since the
// last step, and events is the number of messages and subscription changes in that time.
//
// A quiet server is inspected only when one connection could have filled a window. Invariant: every
// step inspects while a connection is paused, because nothing else resumes it.
func (c *controller) step(elapsed time.Duration, events int64) (soon bool) {
	c.uninspected, c.inspected = c.uninspected+events, 0
	if !c.watchful && c.uninspected <= windowMessages && !fast(events, elapsed) {
		return false
	}
	c.uninspected, c.watchful = 0, false
	var subscribers []*connection
	for _, conn := range c.owners.clients(c.srv) {
		c.inspected++
		received, delivered, subscriptions := conn.count()
		conn.countInboxes(subscriptions)
		if conn.inboxes > 0 || conn.restricted {
			subscribers = append(subscribers, conn)
		}
		t := traffic{elapsed: elapsed, sent: received - conn.received, replies: delivered - conn.delivered}
		t.fast = fast(min(t.sent, events), elapsed) // sent may include steps without an inspection
		conn.received, conn.delivered = received, delivered
		soon = conn.window.update(t) || soon
		conn.setPaused(conn.window.full)
		c.watchful = c.watchful || conn.window.full || conn.inboxes > windowMessages
	}
	c.watchful = c.restrict(subscribers) || c.watchful
	return soon
}

// setPaused stops or resumes the reading of the connection. A pause begins when the server's read in
// progress ends, which on an idle connection can take long. So only one goroutine waits for that.
func (c *connection) setPaused(paused bool) {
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
