package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
)

const (
	// unackedBytesMax bounds a consumer's unacknowledged entries, and unackedBytesPerNode those of
	// a single sender. Each counts as its subject and unackedOverhead. A consumer can always have one.
	unackedBytesMax     = 8 << 20
	unackedBytesPerNode = 128 << 20
	unackedOverhead     = 192
	// scanEvery is the shortest time between two searches for overdue entries.
	scanEvery = 50 * time.Millisecond
)

// delivery is an entry that awaits an acknowledgement. It has no value: a redelivery reads that again.
type delivery struct {
	jsapi.Entry
	first    int64 // the consumer sequence of its first delivery
	count    int64
	deadline time.Time
	queued   bool // for redelivery
	removed  bool
}

func (d *delivery) size() int64 { return int64(len(d.Subject) + unackedOverhead) }

// unacked has a consumer's unacknowledged entries, and is guarded by its mutex.
type unacked struct {
	config    *jsapi.ConsumerConfig
	sender    fair.Sender
	nodeBytes *fair.Pool

	all      []*delivery // ordered by first
	overdue  []*delivery // may have removed ones
	bytes    int64
	nextScan time.Time // zero while no entry has a deadline
}

// room returns how many more entries may be delivered, or -1 for any number.
func (u *unacked) room() int64 {
	switch {
	case !u.config.Acknowledged():
		return -1
	case len(u.all) > 0 && (u.bytes >= unackedBytesMax || !u.nodeBytes.Add(u.sender, 0)):
		return 0
	}
	return u.config.MaxAckPending - int64(len(u.all))
}

// add records the first delivery of an entry.
func (u *unacked) add(e *jsapi.Entry, sequence int64, now time.Time) {
	d := &delivery{Entry: *e, first: sequence, count: 1}
	d.Value = nil
	u.all, u.bytes = append(u.all, d), u.bytes+d.size()
	u.nodeBytes.Add(u.sender, d.size())
	u.schedule(d, now.Add(u.config.AckWait))
}

func (u *unacked) schedule(d *delivery, deadline time.Time) {
	d.deadline = deadline
	if u.nextScan.IsZero() || deadline.Before(u.nextScan) {
		u.nextScan = deadline
	}
}

// remove forgets all[from:to].
func (u *unacked) remove(from, to int) {
	for _, d := range u.all[from:to] {
		d.removed, u.bytes = true, u.bytes-d.size()
		u.nodeBytes.Add(u.sender, -d.size())
	}
	u.all = slices.Delete(u.all, from, to)
}

func (u *unacked) find(first int64) (at int, found bool) {
	return slices.BinarySearchFunc(u.all, first, func(d *delivery, first int64) int { return cmp.Compare(d.first, first) })
}

// drop forgets one entry.
func (u *unacked) drop(first int64) {
	if at, found := u.find(first); found {
		u.remove(at, at+1)
	}
}

// apply carries out an acknowledgement.
func (u *unacked) apply(a jsapi.Ack, now time.Time) {
	at, found := u.find(a.First)
	switch {
	case !found:
	case a.Kind == jsapi.AckNegative:
		u.schedule(u.all[at], now.Add(a.Delay))
	case a.Kind == jsapi.AckProgress:
		u.schedule(u.all[at], now.Add(u.config.AckWait))
	case a.Kind != jsapi.AckTerm && u.config.AckPolicy == jsapi.AckAll:
		u.remove(0, at+1)
	default:
		u.remove(at, at+1)
	}
}

// next returns the entry to deliver again, or nil. It stays the next one until it is redelivered or removed.
func (u *unacked) next(now time.Time) *delivery {
	if !u.nextScan.IsZero() && !u.nextScan.After(now) {
		u.scan(now)
	}
	for len(u.overdue) > 0 && (u.overdue[0].removed || u.overdue[0].deadline.After(now)) {
		u.overdue[0].queued, u.overdue = false, u.overdue[1:]
	}
	if len(u.overdue) == 0 {
		u.overdue = nil
		return nil
	}
	return u.overdue[0]
}

func (u *unacked) scan(now time.Time) {
	var exhausted []int64
	u.nextScan, u.overdue = time.Time{}, slices.DeleteFunc(u.overdue, func(d *delivery) bool { return d.removed })
	for _, d := range u.all {
		switch {
		case d.deadline.After(now):
			u.schedule(d, d.deadline)
		case u.config.MaxDeliver > 0 && d.count >= u.config.MaxDeliver:
			exhausted = append(exhausted, d.first)
		case !d.queued:
			d.queued, u.overdue = true, append(u.overdue, d)
		}
	}
	for _, first := range slices.Backward(exhausted) {
		u.drop(first)
	}
	if soonest := now.Add(scanEvery); !u.nextScan.IsZero() && u.nextScan.Before(soonest) {
		u.nextScan = soonest
	}
}

// redelivered records another delivery of an entry.
func (u *unacked) redelivered(d *delivery, now time.Time) {
	d.count++
	u.schedule(d, now.Add(u.config.AckWait))
}

// describe adds the unacknowledged entries to an info whose AckFloor is its Delivered.
func (u *unacked) describe(info *jsapi.ConsumerInfo) {
	info.AckPending = len(u.all)
	if len(u.all) > 0 {
		info.AckFloor = jsapi.Sequences{Consumer: u.all[0].first - 1, Stream: u.all[0].Position.Revision - 1}
	}
	for _, d := range u.all {
		if d.count > 1 {
			info.Redelivered++
		}
	}
}
