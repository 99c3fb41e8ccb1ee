package dedup

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
)

// Below cluster version 6, each new message id evicts the oldest ones as soon as the window exceeds its size. A flood
// of writes can then evict an id before its sender has had the time to retry.
//
// From cluster version 6 on, a new message id evicts nothing, and the window grows beyond its configured size instead. The state
// machine has no clock, so the leader decides which ids are old enough to evict: it proposes a Tick command with the number of
// the first id that must stay. The Tick evicts older ids, but only until the window is back at its configured size. If the window
// reaches Limits.Growth times that size, writes with new ids are refused until a Tick has made room.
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
	// forgetRecordsMax bounds how many records of remembered replies one Tick command deletes.
	forgetRecordsMax = 16_384
	// A Tick command that evicts ids is worth a log entry once the window exceeds its configured size by 1/forgetSlack of that
	// size.
	forgetSlack = 256

	// RoomMax is the result of Extent.Room for an empty window with the default limits.
	RoomMax = DefaultGrowth * api.DedupWindowBytes
	// IDBytesMin is the least number of bytes that one message id counts for in Extent.Room. It converts the limit on the number
	// of ids into bytes.
	IDBytesMin = api.DedupWindowBytes / api.DedupWindowIDs
)

// ErrFull refuses a write with a new message id while the window of remembered ids cannot grow. This error is not remembered with
// the id, so a retry can succeed.
var ErrFull = api.Errorf(api.KindOverloaded, "too many writes with a message id in the last %d s: try again later", api.DedupMinMillis/1000)

// Extent is an immutable copy of the window's bounds, which any goroutine may use.
type Extent struct {
	// The window has the ids with the numbers in [Tail, Head). Neither number ever decreases.
	Tail, Head uint64
	// Bytes is the size of the window's ids and replies, as the sum of slot.counted.
	Bytes  int
	limits Limits
}

// Extent returns the present bounds of the window.
func (d *Window) Extent() Extent { return Extent{d.tail, d.head, d.bytes, d.limits} }

// SetLimits replaces the limits that Open was given.
func (d *Window) SetLimits(l Limits) { d.limits = l }

// Len returns the number of ids in the window.
func (w Extent) Len() int { return int(w.Head - w.Tail) }

// Covers reports whether the window still has every message id that was remembered since floor, a position in the sequence of ids
// (see command.Command.IdFloor). A floor beyond the next id comes from another store, and is not covered.
func (w Extent) Covers(floor uint64) bool {
	return floor == 0 || (w.Tail < floor && floor <= w.Head+1) || mutant.Is(mutant.FloorIgnored)
}

// retainsIDs reports whether, at this cluster version, the window grows instead of evicting an old id for each new one. Only Tick
// commands then evict ids.
func (l *Limits) retainsIDs(r *command.Roster) bool {
	return l.Growth > 1 && capability.IDLifetime.In(r)
}

// idsMax returns the most ids that the window can have at any cluster version.
func (l *Limits) idsMax() int { return l.IDs * max(l.Growth, 1) }

// Full reports whether a write with a new id must be refused.
func (d *Window) Full(r *command.Roster) bool {
	l := &d.limits
	return l.retainsIDs(r) && (d.len() >= l.idsMax() || d.bytes >= l.Bytes*l.Growth)
}

// Forget applies a Tick command that allows the message ids with numbers below before to be evicted. It does nothing if before is
// 0. The newest id always stays. The resulting oldest id is added to the state's digest as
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
	// After a flood of writes, the ring in memory shrinks again, by half with each Tick command.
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
