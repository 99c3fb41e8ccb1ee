package limits

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// watches counts the watches of one principal on this node: its subscriptions to events, and its consumers of the KeyValue API.
// The NATS server cannot refuse a subscription that exceeds a user's limit. So the Go client asks for the count (see
// Ledger.Held), and the node closes connections that exceed the limit.
type watches struct {
	// mu guards consumers, which lists a *consumer for each KeyValue consumer that was admitted and has not ended, the oldest
	// first.
	mu        sync.Mutex
	consumers list.List

	// subscriptions is the number of subscriptions to events when they were last counted. While the user has a limit, they are
	// counted about every usage.Interval.
	subscriptions atomic.Int64

	// counting is held while the principal's connections are being listed. connections is the result of the listing that began at
	// countedAt.
	counting    sync.Mutex
	connections []natsbus.Traffic
	countedAt   time.Time
}

// consumer has the arguments of AdmitConsumer.
type consumer struct {
	connection string
	end        func(error)
}

func (w *watches) consumerCount() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(w.consumers.Len())
}

// endNewest ends up to n consumers, the newest first. It calls their end functions without holding w.mu, because those functions
// may lock it.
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

// AdmitConsumer counts a consumer of the KeyValue API as a watch until release is called, or refuses the consumer. end is called
// if the limit is later lowered and leaves no room for the consumer. end must not block.
func (l *Ledger) AdmitConsumer(principal, connection string, end func(error)) (release func(), err error) {
	a := l.current().entryOf(principal)
	w := &a.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := a.limits().GetWatches()
	if limit > 0 && int64(w.consumers.Len())+w.subscriptions.Load() >= limit {
		a.throttle(limitWatches, 1)
		a.refusals.Add(1)
		l.bus.CheckSilence(principal) // closing dead connections may make room for the next attempt
		return nil, a.errWatches()
	}
	e := w.consumers.PushBack(&consumer{usage.Clip(connection), end})
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.consumers.Remove(e) // this has no effect if endNewest has removed it
	}, nil
}

// Held returns the numbers of a user's connections and watches on this node. It blocks.
//
// Clients use the number of watches to end their own watches that exceed the limit, so the number must not be too high. When the
// user is at its limit, Held therefore leaves out connections that do not answer a ping. If there is such a connection, Held also
// leaves out all KeyValue consumers, because their connections are unknown. A number that is too low does no harm: Run enforces
// the limit in any case.
func (l *Ledger) Held(principal string) (connections, watches int64) {
	a := l.current().entryOf(principal)
	all, consumers := l.connectionsOf(principal, &a.watches), a.watches.consumerCount()
	limit := a.limits().GetWatches()
	if limit > 0 && subscriptions(all)+consumers >= limit {
		silent := l.bus.CheckSilence(principal).Silent()
		if len(silent) > 0 {
			consumers = 0
		} else {
			consumers = a.watches.consumerCount()
		}
		// List the connections again, because the check may have closed some at once.
		all = slices.DeleteFunc(l.connectionsOf(principal, &a.watches), func(c natsbus.Traffic) bool { return slices.Contains(silent, c.ID) })
	}
	for _, c := range all {
		if !c.Leaf {
			connections++
		}
	}
	return connections, subscriptions(all) + consumers
}

// connectionsOf lists a principal's connections. Callers that wait at the same time share the next listing, so many reconnecting
// clients cause few listings. For example, B and C call while A is listing. B then lists again, because A may have missed B's
// subscriptions. C uses B's result.
func (l *Ledger) connectionsOf(principal string, w *watches) []natsbus.Traffic {
	asked := time.Now()
	w.counting.Lock()
	defer w.counting.Unlock()
	if !w.countedAt.After(asked) {
		w.countedAt = time.Now()
		w.connections = l.bus.TrafficOf(func(p string) bool { return p == principal }, true)[principal]
		w.subscriptions.Store(subscriptions(w.connections))
	}
	return slices.Clone(w.connections)
}

// subscriptions returns the number of subscriptions to events that the connections have together.
func subscriptions(connections []natsbus.Traffic) (n int64) {
	for _, c := range connections {
		n += c.Watches
	}
	return n
}
