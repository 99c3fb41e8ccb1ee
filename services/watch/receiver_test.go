package watch_test

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// receiver is a node's end of the delivery, as in services/node/internal/subscribers.
type receiver struct {
	clients *natsbus.ClientBus
	conn    *nats.Conn
	route   *natsbus.LocalRoute

	rulesMu   sync.Mutex
	rules     *fanout.Receiver
	started   time.Time
	answering string // the fan-out that gets the requests of the clients
}

func startReceiver(t testing.TB, bus *natsbus.ClientBus, revision int64) *receiver {
	r := &receiver{clients: bus, conn: must.In(t).Get(bus.Internal())}
	r.reset(revision)
	r.route = must.In(t).Get(bus.OpenEventRoute(t.Context(), func() {}))
	t.Cleanup(r.route.Close)
	must.In(t).Get(r.conn.Subscribe(delivery.SubjectOffer("node-1"), func(m *nats.Msg) {
		var offer delivery.Offer
		must.OK(t, json.Unmarshal(m.Data, &offer))
		r.update(func(now fanout.Instant) { r.rules.Offer(offer, now) })
	}))
	must.In(t).Get(r.conn.Subscribe(delivery.SubjectBatch("node-1"), func(m *nats.Msg) {
		batch, messages, err := delivery.ParseBatch(m.Data)
		must.OK(t, err)
		r.deliver(batch, messages)
	}))
	waittest.Run(t, func(ctx context.Context) error {
		for range wait.Every(ctx, 10*time.Millisecond) {
			r.update(r.step)
		}
		return nil
	})
	return r
}

// reset has the receiver begin again, like that of a node that starts at a revision.
func (r *receiver) reset(revision int64) {
	r.update(func(fanout.Instant) {
		r.started = time.Now()
		r.rules = fanout.NewReceiver("node-1", revision, uint64(r.started.UnixMicro()), r.clients.Subscribed)
	})
}

func (r *receiver) update(change func(now fanout.Instant)) {
	r.rulesMu.Lock()
	defer r.rulesMu.Unlock()
	change(fanout.Instant(time.Since(r.started)))
}

func (r *receiver) applied(events []*kvpb.Event, revision int64) {
	r.update(func(now fanout.Instant) { r.rules.Applied(events, revision, true, now) })
}

// fanOut returns the name of the fan-out that serves the node.
func (r *receiver) fanOut() (name string) {
	r.update(func(fanout.Instant) { name = r.answering })
	return name
}

// step polls if that is due. Errors mean that the test has closed the bus.
func (r *receiver) step(now fanout.Instant) {
	if r.clients.HasSubscribers() {
		r.rules.Subscribed(now)
	} else {
		r.rules.Unsubscribed(r.rules.Committed())
	}
	if now < r.rules.Due() {
		return
	}
	poll := r.rules.Poll(now, true, true)
	if name := r.rules.FanOut(now); name != r.answering {
		r.answering = name
		_ = r.clients.AnswerAt([]string{api.SubjectHistory, api.SubjectHistory + ".>", api.SubjectSync, api.SubjectSync + ".>"}, name)
	}
	_ = r.conn.Publish(delivery.SubjectPoll, must.OrPanic(json.Marshal(poll)))
}

func (r *receiver) deliver(batch *delivery.Batch, messages []delivery.Message) {
	accepted := false
	r.update(func(now fanout.Instant) { accepted = r.rules.Batch(batch, now) })
	if !accepted {
		return
	}
	if batch.Compacted {
		r.clients.DisconnectSubscribers()
	}
	r.route.AwaitRoom()
	for _, m := range messages {
		r.route.Send(&natsbus.Outgoing{Inbox: m.Subject, Header: m.Header, Data: m.Body})
	}
}
