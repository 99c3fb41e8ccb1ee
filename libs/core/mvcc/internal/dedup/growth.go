package dedup

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// Below cluster version 6, each new message id evicts the oldest ones as soon as the window exceeds its size. A flood
// of writes can then evict an id before its sender has had the time to retry.
//
// From version 6 on, a new id evicts nothing, and the window grows beyond its size instead. The state machine has no
// clock, so the leader decides which ids are old enough: it proposes a tick with the number of the first id that must
// stay. The tick evicts older ids, but only until the window is back at its size. If the window reaches Limits.Growth
// times its size, writes with new ids are refused until a tick has made room.
//
// For example, with a size of 3 ids and a growth of 2:
//
//	step                        tail  head  remembered     note
//	six writes                  0     6     A B C D E F    a write with a new id now gets ErrFull
//	a tick forgets before 2     2     6     C D E F        C is not old enough
//	a tick forgets before 6     3     6     D E F          the window is at its size

const (
	// DefaultGrowth is Limits.Growth outside tests.
	DefaultGrowth = 8
	// forgetRecordsMax bounds the records that one tick deletes.
	forgetRecordsMax = 16_384
	// A tick is worth a log entry once the window exceeds its size by 1/forgetSlack of that size.
	forgetSlack = 256

	// RoomMax is the Room of an empty window with the default limits.
	RoomMax = DefaultGrowth * api.DedupWindowBytes
	// IDBytesMin converts the limit on the number of ids into bytes: no id counts for less in Room.
	IDBytesMin = api.DedupWindowBytes / api.DedupWindowIDs
)

// ErrFull refuses a write with a new message id while the window cannot grow. It is not remembered.
var ErrFull = api.Errorf(api.KindOverloaded, "too many writes with a message id in the last %d s: try again later", api.DedupMinMillis/1000)

// Extent is an immutable copy of the window's bounds, which any goroutine may use.
type Extent struct {
	// The window has the ids with the numbers in [Tail, Head). Neither number ever decreases.
	Tail, Head uint64
	// Bytes is the sum of slot.counted over those ids.
	Bytes  int
	limits Limits
}

// Extent returns the present bounds of the window.
func (d *Window) Extent() Extent { return Extent{d.tail, d.head, d.bytes, d.limits} }

// SetSize changes Limits.IDs.
func (d *Window) SetSize(ids int) { d.limits.IDs = ids }

// Len returns the number of ids in the window.
func (w Extent) Len() int { return int(w.Head - w.Tail) }

// Covers reports whether the window still has every id from a floor on: see command.Command.IdFloor. A floor beyond the next id
// comes from another store, and is not covered.
func (w Extent) Covers(floor uint64) bool {
	return floor == 0 || (w.Tail < floor && floor <= w.Head+1) || mutant.Is(mutant.FloorIgnored)
}

// retainsIDs reports whether the window grows in this cluster, so that only ticks evict ids.
func (l *Limits) retainsIDs(r *command.Roster) bool {
	return l.Growth > 1 && r.GetVersion() >= roster.Version6
}

// idsMax returns the most ids that the window can have at any cluster version.
func (l *Limits) idsMax() int { return l.IDs * max(l.Growth, 1) }

// Full reports whether a write with a new id must be refused.
func (d *Window) Full(r *command.Roster) bool {
	l := &d.limits
	return l.retainsIDs(r) && (d.len() >= l.idsMax() || d.bytes >= l.Bytes*l.Growth)
}

// Forget applies a tick that allows the ids with numbers below before to be evicted. It does nothing if before is 0. The newest
// id always stays. The digest gets the resulting tail:
//
//	'F' | number of the oldest id 8
func (d *Writer) Forget(before uint64, r *command.Roster) {
	l := &d.limits
	if before == 0 || !l.retainsIDs(r) {
		return
	}
	mutationsMax := len(d.out.Muts) + forgetRecordsMax // evict adds one mutation for each record that it deletes
	for d.tail < before && d.len() > 1 && len(d.out.Muts) < mutationsMax {
		if d.len() <= l.IDs && d.bytes <= l.Bytes {
			break
		}
		d.evict()
	}
	// After a flood, the ring in memory shrinks again, by half with each tick.
	if len(d.ring) >= 4*l.IDs && d.len() < len(d.ring)/4 {
		d.resize(len(d.ring) / 2)
	}
	d.digest.Tagged('F', int64(d.tail))
}

// Room returns how many bytes new ids may take before the window is full. Below cluster version 6, new ids evict old ones, so the
// window is never full.
func (w Extent) Room(r *command.Roster) int64 {
	l := &w.limits
	if !l.retainsIDs(r) {
		return RoomMax
	}
	return min(int64(l.Bytes*l.Growth-w.Bytes), int64(l.idsMax()-w.Len())*IDBytesMin)
}

// ShouldForget reports whether it is worth proposing a tick that evicts the ids with numbers below before.
func (w Extent) ShouldForget(before uint64, r *command.Roster) bool {
	l := &w.limits
	excess := w.Len() > l.IDs+l.IDs/forgetSlack || w.Bytes > l.Bytes+l.Bytes/forgetSlack
	return excess && before > w.Tail && l.retainsIDs(r)
}
