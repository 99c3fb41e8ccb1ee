package subscribers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// keepRoute keeps the local route open, over which events are written to the node's own NATS server, until ctx ends. The server
// closes the route when the node's CA is replaced. Each failed attempt to open the route disconnects the subscribers, so that
// they try another node.
func (d *Delivery) keepRoute(ctx context.Context) {
	pauses, logged := wait.Backoff{First: wait.Tick, Max: 5 * time.Second}, false
	for ctx.Err() == nil {
		route, err := d.Clients.OpenEventRoute(ctx, func() { d.update(d.rules.Subscribed) })
		if err != nil {
			if !pauses.Sleep(ctx) {
				return
			}
			if !logged {
				d.Log.Error("events cannot reach the subscribers of this node; retrying", "error", err)
			}
			logged = true
			d.disconnect(err.Error())
			continue
		}
		pauses.Reset()
		logged = false
		d.sending.Lock()
		d.route = route
		d.sending.Unlock()
		select {
		case <-route.Done():
		case <-ctx.Done():
		}
		route.Close()
		d.sending.Lock()
		d.route = nil
		if ctx.Err() == nil {
			d.disconnect("the route to the node's own server has closed")
		}
		d.sending.Unlock()
	}
}

func (d *Delivery) disconnect(because string) {
	if closed := d.Clients.DisconnectSubscribers(); closed > 0 {
		d.Log.Warn("disconnected the subscribers, because they may have missed events", "connections", closed, "cause", because)
	}
}

// onBatch delivers a batch of events from a fan-out if the batch begins at the position up to which the node has delivered
// events. If a batch is dropped, that position does not advance. So later batches are dropped too, and the subscribers never see
// a gap.
func (d *Delivery) onBatch(m *nats.Msg) {
	batch, messages, err := delivery.ParseBatch(m.Data)
	if err != nil {
		d.Log.Error("cannot read a message of the fan-out", "error", err)
		return
	}
	d.sending.Lock()
	defer d.sending.Unlock()
	accepted := false
	d.update(func(now fanout.Instant) { accepted = d.route != nil && !d.catchingUp && d.rules.Batch(batch, now) })
	switch {
	case !accepted:
	case batch.Compacted:
		d.disconnect(fmt.Sprintf("the events after revision %v were compacted before a fan-out sent them", batch.After))
	case d.mayHavePurgedValue(batch, messages):
		d.disconnect(fmt.Sprintf("the events after revision %v were purged and compacted before they arrived", batch.After))
	default:
		d.send("", messages)
		for _, i := range d.insertions {
			i.supersede(messages)
		}
	}
}

// mayHavePurgedValue reports whether a batch may contain a value that has been purged from the store. Delivering the batch could
// reveal the value to a client that subscribed after the purge. This happens only if the node's delivery of events lags behind a
// compaction, because a purge alone compacts nothing.
func (d *Delivery) mayHavePurgedValue(batch *delivery.Batch, messages []delivery.Message) bool {
	purged := d.State().Purged
	return batch.After.Revision < purged && slices.ContainsFunc(messages, func(m delivery.Message) bool {
		revision, err := strconv.ParseInt(headerOf(m, api.HeaderRevision), 10, 64)
		return err == nil && revision < purged && len(m.Body) > 0
	})
}

// send delivers messages to the subscribers in an account. The caller holds d.sending.
func (d *Delivery) send(account string, messages []delivery.Message) {
	d.route.AwaitRoom()
	for _, m := range messages {
		out := natsbus.Outgoing{Account: account, Inbox: m.Subject, Header: m.Header, Data: m.Body}
		if account != "" {
			m.Header = nil // tells QueueGroups that no other node delivers this message
		}
		out.QueueGroups = d.Clients.QueueGroups(m.Subject, m.Header)
		if !d.Clients.SendEvent(d.route, &out) {
			d.route.Close() // keepRoute disconnects the subscribers
			return
		}
	}
}

var errNoRoute = errors.New("there is no route to the node's own server")

// Flush waits until the NATS server has queued the events that were sent so far on the subscribers' connections. That covers all
// events up to any position that Position returned before the call.
func (d *Delivery) Flush(ctx context.Context) error {
	d.sending.Lock()
	route := d.route
	d.sending.Unlock()
	if route == nil {
		return errNoRoute
	}
	return route.Flush(ctx)
}
