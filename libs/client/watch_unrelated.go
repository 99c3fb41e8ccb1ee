package client

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

// A NATS subject can only select a key prefix that ends with "/". So the subscription for a prefix such as "flags:" also receives
// the events of unrelated keys. Once the unrelated events exceed the wanted events by unrelatedBytes within unrelatedWindow, the
// client unsubscribes from the events. It keeps only the subscription for tail messages, which announce the position of the last
// event. Each tail message then makes the watches fetch the history of their own ranges, as after a lost event.
const (
	unrelatedBytes  = 256 << 10
	unrelatedWindow = 10 * time.Second
)

// unrelated counts the bytes of the events that a subscription has received but no watch wants, minus the bytes of wanted events.
// It covers the current period of unrelatedWindow.
type unrelated struct {
	since time.Time
	bytes int
}

// weigh counts a received event as wanted or unrelated, and unsubscribes from t's events if few of them are wanted by its
// watches.
func (t *topic) weigh(key []byte, m *nats.Msg) {
	wanted := slices.ContainsFunc(t.watches, func(w *Watcher) bool { return w.scope.Match == nil || w.scope.Match(key) })
	u := &t.unrelated
	if wanted {
		if u.bytes > 0 {
			u.bytes -= m.Size()
		}
		return
	}
	if now := time.Now(); now.Sub(u.since) > unrelatedWindow {
		*u = unrelated{since: now}
	}
	if u.bytes += m.Size(); u.bytes > unrelatedBytes {
		unsubscribe(t.events)
		t.tailOnly = true
	}
}

// resubscribe subscribes to t's events again after weigh has unsubscribed, for a watch that wants all of them. l.mu must be
// locked.
func (l *listener) resubscribe(t *topic) error {
	var events *nats.Subscription
	if err := l.subscribe(t.subject, &events); err != nil {
		return err
	}
	delete(l.subs, t.events)
	l.subs[events], t.events, t.tailOnly, t.unrelated = t, events, false, unrelated{}
	return nil
}
