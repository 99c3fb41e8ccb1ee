package clients

import (
	"cmp"
	"container/list"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/usage"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// recountFactor is how many times as long as it took a count of subscriptions is used, if it took
// longer than quickCount.
const (
	recountFactor = 10
	quickCount    = 10 * time.Millisecond
)

// watches are those of one principal on this node: subscriptions to events, and consumers of the
// KeyValue API. The NATS server cannot refuse a subscription for a user's limit. So the Go client
// asks how many there are, and connections that exceed the limit are closed.
type watches struct {
	mu        sync.Mutex
	consumers list.List // of *consumer, the oldest first

	subscriptions atomic.Int64 // when they were last counted
	counting      sync.Mutex
	validUntil    time.Time // of that count
}

type consumer struct {
	connection string
	end        func(error)
}

func (w *watches) consumerCount() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(w.consumers.Len())
}

// endNewest ends up to n consumers.
func (w *watches) endNewest(n int64, why error) {
	var ends []func(error)
	w.mu.Lock()
	for ; n > 0 && w.consumers.Len() > 0; n-- {
		ends = append(ends, w.consumers.Remove(w.consumers.Back()).(*consumer).end)
	}
	w.mu.Unlock()
	for _, end := range ends {
		end(why)
	}
}

func (a *account) errWatches() error {
	return usage.Exceeded(a.name, a.limits().GetWatches(), "watches on each node", usage.Interval)
}

// AdmitConnection is for natsbus.ClientBus.LimitConnections.
func (l *Ledger) AdmitConnection(principal string, open int) bool {
	a := l.current().of(principal)
	if limit := a.limits().GetConnections(); limit == 0 || int64(open) < limit {
		return true
	}
	a.throttle(limitConnections, 1)
	a.refusals.Add(1)
	return false
}

// AdmitConsumer counts a consumer of the KeyValue API as a watch until release is called, or
// refuses it. end is called if a lower limit leaves no room for it, and must not block.
func (l *Ledger) AdmitConsumer(principal, connection string, end func(error)) (release func(), err error) {
	a := l.current().of(principal)
	w := &a.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	if limit := a.limits().GetWatches(); limit > 0 && int64(w.consumers.Len())+w.subscriptions.Load() >= limit {
		a.throttle(limitWatches, 1)
		a.refusals.Add(1)
		return nil, a.errWatches()
	}
	e := w.consumers.PushBack(&consumer{usage.Clip(connection), end})
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.consumers.Remove(e) // no effect after endNewest
	}, nil
}

// Watches returns the number of a user's watches on this node. It blocks.
func (l *Ledger) Watches(principal string) int64 {
	w := &l.current().of(principal).watches
	w.counting.Lock()
	defer w.counting.Unlock()
	if began := time.Now(); !began.Before(w.validUntil) {
		w.subscriptions.Store(subscriptions(l.bus.TrafficOf(func(p string) bool { return p == principal }, true)[principal]))
		if took := time.Since(began); took > quickCount {
			w.validUntil = began.Add(min(recountFactor*took, usage.Interval))
		}
	}
	return w.subscriptions.Load() + w.consumerCount()
}

func subscriptions(connections []natsbus.Traffic) (n int64) {
	for _, c := range connections {
		n += c.Watches
	}
	return n
}

// Changed must be called after users have changed.
func (l *Ledger) Changed() { l.changed.Notify() }

// Run enforces the limits of connections and watches until ctx ends. It is idle while there are none.
func (l *Ledger) Run(ctx context.Context) {
	for {
		var next <-chan time.Time
		if l.enforce() {
			next = time.After(usage.Interval)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.changed:
		case <-next:
		}
	}
}

// enforce ends what exceeds a limit, and reports whether any user has one.
func (l *Ledger) enforce() bool {
	limited := map[string]*account{}
	for principal, a := range l.current().accounts {
		if a.limits().GetConnections() > 0 || a.limits().GetWatches() > 0 {
			limited[principal] = a
		}
	}
	if len(limited) == 0 {
		return false
	}
	connected := l.bus.TrafficOf(func(principal string) bool { return limited[principal] != nil }, true)
	for principal, a := range limited {
		l.enforceWatches(a, l.enforceConnections(a, connected[principal]))
	}
	return true
}

// enforceConnections closes the newest connections above the limit, and returns the others.
func (l *Ledger) enforceConnections(a *account, all []natsbus.Traffic) (kept []natsbus.Traffic) {
	limit, open := a.limits().GetConnections(), int64(0)
	for _, c := range all {
		if !c.Leaf {
			open++
		}
		if c.Leaf || limit == 0 || open <= limit {
			kept = append(kept, c)
			continue
		}
		a.throttle(limitConnections, 1)
		l.bus.Disconnect(c.ID)
	}
	return kept
}

// enforceWatches takes the excess from whoever has the most watches: a connection, which is closed,
// or the consumers. The watches of leaf links keep new ones from starting, but a link is never closed:
// that would cut off all clients of a hub, and the watches would return with the link.
func (l *Ledger) enforceWatches(a *account, all []natsbus.Traffic) {
	total := subscriptions(all)
	all = slices.DeleteFunc(all, func(c natsbus.Traffic) bool { return c.Leaf })
	slices.SortStableFunc(all, func(a, b natsbus.Traffic) int { return cmp.Compare(a.Watches, b.Watches) })
	subscribed := subscriptions(all)
	behindLinks := total - subscribed
	for limit := a.limits().GetWatches(); limit > 0; {
		consumers := a.watches.consumerCount()
		excess := subscribed + consumers - limit
		if excess <= 0 {
			break
		}
		a.throttle(limitWatches, 1)
		if last := len(all) - 1; last >= 0 && all[last].Watches > consumers {
			l.bus.Disconnect(all[last].ID)
			all, subscribed = all[:last], subscribed-all[last].Watches
		} else {
			a.watches.endNewest(excess, a.errWatches())
		}
	}
	a.watches.subscriptions.Store(subscribed + behindLinks)
}
