package sim

import (
	"fmt"
	"math"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// subscriber is a stock NATS client with one subscription. It follows no rules, and only records what it gets.
type subscriber struct {
	b      *watching
	record check.Subscription
	gone   bool
}

func (b *watching) newSubscriber(where string) *subscriber {
	keys := watched[b.w.rng.IntN(len(watched))]
	s := &subscriber{b: b, record: check.Subscription{
		Name: fmt.Sprintf("%d %s", len(b.subscribers), where), Subject: watchstate.ScopeOf([]byte(keys.key), []byte(keys.end)).Events, After: math.MaxInt64,
	}}
	b.subscribers = append(b.subscribers, s)
	b.w.report.Subscriptions++
	return s
}

// subscribed takes that a node has the subscription. Only the first time counts.
func (s *subscriber) subscribed() {
	s.record.After = min(s.record.After, s.b.top())
	s.b.w.tell("subscriber %s is subscribed at revision %d", s.record.Name, s.b.top())
}

func (s *subscriber) arrive(messages []fanout.Message) {
	for _, m := range messages {
		s.b.w.report.Received++
		if err := s.record.Add(m.Subject, m.Header, m.Body); err != nil {
			s.b.w.fail("%v", err)
		}
	}
}

// admits reports whether a subscriber may connect to the node.
func (n *node) admits() bool { return n.up && n.belongs() }

// subscribeAt has one subscriber after the other connect to a node, for up to so long. After healing, they stay.
func (b *watching) subscribeAt(n *node, millis int64) {
	w := b.w
	w.after(w.between(0, 3000), func() {
		if !n.admits() {
			b.subscribeAt(n, millis)
			return
		}
		s := b.newSubscriber(fmt.Sprintf("at node %d", n.id))
		k := &conn{n: n, subjects: []string{s.record.Subject}, arrive: s.arrive}
		k.closed = func() {
			s.gone = true
			b.disconnect(k)
			b.subscribeAt(n, millis)
		}
		b.connect(k, s.subscribed)
		w.after(w.between(10, millis), func() {
			if !s.gone && !w.ending {
				k.closed()
			}
		})
	})
}

// checkSubscribers fails the run if a subscriber has had a gap, a repeat or a wrong order.
func (b *watching) checkSubscribers() {
	var all []check.Subscription
	for _, s := range b.subscribers {
		all = append(all, s.record)
	}
	if err := check.Subscriptions(0, b.events, all); err != nil {
		b.w.fail("watches: %v", err)
	}
}

// subscribersReached returns an error if a connected subscriber lacks an event up to a position.
func (b *watching) subscribersReached(end api.Position) error {
	b.checkSubscribers()
	var connected []check.Subscription
	for _, s := range b.subscribers {
		if record := s.record; !s.gone {
			record.Through = end
			connected = append(connected, record)
		}
	}
	return check.Subscriptions(0, b.events, connected)
}
