package client

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

// A subject can only select a prefix that ends with "/", so the subscription for a prefix such as "flags:" also receives the
// events of unrelated keys. Once those exceed the wanted events by unrelatedBytes within unrelatedWindow, the topic unsubscribes
// from events and keeps only its tail subscription. Each tail message then makes the watches fetch the history of their own
// ranges, as after a lost event.
const (
	unrelatedBytes  = 256 << 10
	unrelatedWindow = 10 * time.Second
)

// unrelated counts the bytes of a topic's unwanted events, minus those of its wanted events, in the current window.
type unrelated struct {
	since time.Time
	bytes int
}

// weigh counts an event, and unsubscribes from the topic's events if few of them are wanted.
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

// resubscribe gives a topic its events again, for a watch that wants all of them. l.mu is locked.
func (l *listener) resubscribe(t *topic) error {
	var events *nats.Subscription
	if err := l.subscribe(t.subject, &events); err != nil {
		return err
	}
	delete(l.subs, t.events)
	l.subs[events], t.events, t.tailOnly, t.unrelated = t, events, false, unrelated{}
	return nil
}
