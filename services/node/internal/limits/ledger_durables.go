package limits

import (
	"maps"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// durables are the durable consumers of the KeyValue API on this node. They outlive their connections by up to a day, and count
// as watches meanwhile. So the list of clients shows each consumer that has no client as if it were a connection, and an operator
// removes the consumer by closing that entry.
type durables struct {
	mu sync.Mutex
	// last is the highest number that a consumer has had. Numbers are not reused, so an id from an
	// old list cannot remove another consumer.
	last     uint64
	byNumber map[uint64]durable
}

// durable has the arguments of ListDurable.
type durable struct {
	principal, name string
	idle            func() time.Duration
	remove          func()
}

// ListDurable includes a durable consumer in the list of clients until unlist is called. idle returns
// for how long the consumer has had no client, or 0 if it has one. remove deletes the consumer. The
// ledger holds no lock while it calls them.
func (l *Ledger) ListDurable(principal, name string, idle func() time.Duration, remove func()) (unlist func()) {
	d := &l.durables
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last++
	number := d.last
	d.byNumber[number] = durable{principal, usage.Clip(name), idle, remove}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.byNumber, number)
	}
}

// abandoned returns a row for each durable consumer that has had no client for at least usage.Interval.
func (l *Ledger) abandoned(t *accountTable) (rows []sampledConnection) {
	l.durables.mu.Lock()
	all := maps.Clone(l.durables.byNumber)
	l.durables.mu.Unlock()
	for number, d := range all {
		idle := d.idle()
		if idle < usage.Interval {
			continue
		}
		rows = append(rows, sampledConnection{ConnectionUsage: &kvpb.ConnectionUsage{
			Id: usage.ID(l.node+usage.ConsumerSuffix, number), User: t.entryOf(d.principal).name, Kind: usage.KindConsumer,
			Name: d.name, AgeMillis: idle.Milliseconds(), Usage: &kvpb.Usage{Watches: 1},
		}})
	}
	return rows
}

// remove deletes a consumer, and reports whether it existed.
func (d *durables) remove(number uint64) bool {
	d.mu.Lock()
	consumer, found := d.byNumber[number]
	d.mu.Unlock()
	if found {
		consumer.remove()
	}
	return found
}
