package client

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

// Subjects end at a "/", so the subscription for a prefix such as "flags:" also brings the events of
// unrelated keys. Once those exceed the matching ones by unrelatedBytes within unrelatedWindow, the
// topic keeps only its tail. Each tail then makes its watches fetch their own ranges, as after a loss.
const (
	unrelatedBytes  = 256 << 10
	unrelatedWindow = 10 * time.Second
)

// unrelated is the balance of a topic's events in the present window.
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
