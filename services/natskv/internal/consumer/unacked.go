package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// unackedBytesMax bounds the unacknowledged entries of a consumer, and unackedBytesPerNode those of all
	// consumers of one sender. An entry counts as the length of its subject plus unackedOverhead. A consumer
	// can always have one entry, so that it never stops altogether.
	unackedBytesMax     = 8 << 20
	unackedBytesPerNode = 128 << 20
	unackedOverhead     = 192
	// scanEvery is the shortest time between two searches for overdue entries.
	scanEvery = 50 * time.Millisecond
)

// delivery is an entry that awaits an acknowledgement. It does not hold the entry's value: a redelivery reads the value from the
// store again.
type delivery struct {
	jsapi.Entry
	// first is the consumer sequence of the entry's first delivery. Acknowledgements name the entry by it.
	first int64
	// count is the number of its deliveries so far.
	count int64
	// deadline is when the entry is due for another delivery.
	deadline time.Time
	// queued says that the entry is in unacked.overdue, and removed that it is no longer in unacked.all.
	queued, removed bool
}

func (d *delivery) size() int64 { return int64(len(d.Subject) + unackedOverhead) }

// unacked has a consumer's unacknowledged entries. The consumer's mutex guards it.
//
// Entries have no timers of their own. Instead, one scan at the earliest deadline queues all entries that are overdue. For
// example, with an ack_wait of 30 s, entry A is delivered at 0 s and entry B at 10 s:
//
//	30 s  The scan queues A, and sets nextScan to 40 s. A is delivered again, with a deadline of 60 s.
//	35 s  The client acknowledges B. nextScan stays as it is.
//	40 s  The scan finds nothing overdue, and sets nextScan to 60 s.
type unacked struct {
	config *jsapi.ConsumerConfig
	sender fair.Sender
	// bytes is the total size of the entries in the field all. The same amount is charged to sender in nodeBytes.
	bytes     int64
	nodeBytes *fair.Pool

	// all has the entries in the order of their first deliveries, which is also that of their positions.
	all []*delivery
	// overdue is the queue for redelivery. It may still have entries that were removed or have got a later deadline. unacked.next
	// skips those.
	overdue []*delivery
	// nextScan is the time of the next scan: at most scanEvery after the earliest deadline that no scan has handled. It is zero
	// if there is no such deadline.
	nextScan time.Time
}

// room returns how many more entries may be delivered, or unlimited.
func (u *unacked) room() int64 {
	switch {
	case !u.config.Acknowledged():
		return unlimited
	case len(u.all) > 0 && (u.bytes >= unackedBytesMax || !u.nodeBytes.Add(u.sender, 0)):
		return 0
	}
	return u.config.MaxAckPending - int64(len(u.all))
}

// add records the first delivery of an entry.
func (u *unacked) add(e *jsapi.Entry, sequence int64, now time.Time) {
	d := &delivery{Entry: *e, first: sequence, count: 1}
	d.Value = nil
	u.all = append(u.all, d)
	u.bytes += d.size()
	u.nodeBytes.Add(u.sender, d.size())
	u.schedule(d, now.Add(u.config.AckWait))
}

// schedule sets the deadline of an entry, and makes sure that a scan follows it.
func (u *unacked) schedule(d *delivery, deadline time.Time) {
	d.deadline = deadline
	if u.nextScan.IsZero() || deadline.Before(u.nextScan) {
		u.nextScan = deadline
	}
}

// remove forgets all[from:to].
func (u *unacked) remove(from, to int) {
	for _, d := range u.all[from:to] {
		d.removed = true
		u.bytes -= d.size()
		u.nodeBytes.Add(u.sender, -d.size())
	}
	u.all = slices.Delete(u.all, from, to)
}

func (u *unacked) find(first int64) (at int, found bool) {
	return slices.BinarySearchFunc(u.all, first, func(d *delivery, first int64) int { return cmp.Compare(d.first, first) })
}

// drop forgets one entry.
func (u *unacked) drop(first int64) {
	at, found := u.find(first)
	if found {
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
		u.overdue[0].queued = false
		u.overdue = u.overdue[1:]
	}
	if len(u.overdue) == 0 {
		u.overdue = nil
		return nil
	}
	return u.overdue[0]
}

// scan queues the entries whose deadline has passed, drops those that have reached max_deliver instead, and
// schedules the next scan.
func (u *unacked) scan(now time.Time) {
	var exhausted []int64
	u.nextScan = time.Time{}
	u.overdue = slices.DeleteFunc(u.overdue, func(d *delivery) bool { return d.removed })
	for _, d := range u.all {
		switch {
		case d.deadline.After(now):
			u.schedule(d, d.deadline)
		case u.config.MaxDeliver > 0 && d.count >= u.config.MaxDeliver:
			exhausted = append(exhausted, d.first)
		case !d.queued:
			d.queued = true
			u.overdue = append(u.overdue, d)
		}
	}
	for _, first := range slices.Backward(exhausted) {
		u.drop(first)
	}
	soonest := now.Add(scanEvery)
	if !u.nextScan.IsZero() && u.nextScan.Before(soonest) {
		u.nextScan = soonest
	}
}

// redelivered records another delivery of an entry.
func (u *unacked) redelivered(d *delivery, now time.Time) {
	d.count++
	u.schedule(d, now.Add(u.config.AckWait))
}

// describe adds the unacknowledged entries to an info. The caller has set AckFloor to Delivered, which is
// right if there are none.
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
