package dedup

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// From cluster version 6 on, a new message id evicts none. The window grows, until a tick of the
// leader names the ids that are old enough. At DefaultGrowth times its size, writes with new ids are
// refused. The digest has such a tick as
//
//	'F' | oldest 8
const (
	DefaultGrowth = 8
	// forgetRecordsMax bounds the records that one tick deletes.
	forgetRecordsMax = 16_384
	// forgetSlack is the fraction by which the window exceeds its size before a tick is worth an entry.
	forgetSlack = 256

	RoomMax    = DefaultGrowth * api.DedupWindowBytes
	IDBytesMin = api.DedupWindowBytes / api.DedupWindowIDs
)

var ErrFull = api.Errorf(api.KindOverloaded, "too many writes with a message id in the last %d s: try again later", api.DedupMinMillis/1000)

// Extent is the extent of the window.
type Extent struct {
	Tail, Head uint64
	Bytes      int
	limits     Limits
}

func (d *Window) Extent() Extent { return Extent{d.tail, d.head, d.bytes, d.limits} }

func (w Extent) Len() int { return int(w.Head - w.Tail) }

// retainsIDs reports whether only ticks evict.
func (l *Limits) retainsIDs(r *command.Roster) bool {
	return l.Growth > 1 && r.GetVersion() >= roster.Version6
}

// idsMax bounds the ids in the window at any cluster version.
func (l *Limits) idsMax() int { return l.IDs * max(l.Growth, 1) }

// Full reports whether a write with a new id must be refused.
func (d *Window) Full(r *command.Roster) bool {
	l := &d.limits
	return l.retainsIDs(r) && (d.len() >= l.idsMax() || d.bytes >= l.Bytes*l.Growth)
}

// Forget evicts the ids below a number, as far as the window exceeds its size.
func (d *Writer) Forget(before uint64, r *command.Roster) {
	l := &d.limits
	if before == 0 || !l.retainsIDs(r) {
		return
	}
	for end := len(d.out.Muts) + forgetRecordsMax; d.tail < before && len(d.out.Muts) < end && d.len() > 1; d.evict() {
		if d.len() <= l.IDs && d.bytes <= l.Bytes {
			break
		}
	}
	if len(d.ring) >= 4*l.IDs && d.len() < len(d.ring)/4 {
		d.resize(len(d.ring) / 2)
	}
	d.digest.Tagged('F', int64(d.tail))
}

func (w Extent) Room(r *command.Roster) int64 {
	l := &w.limits
	if !l.retainsIDs(r) {
		return RoomMax
	}
	return min(int64(l.Bytes*l.Growth-w.Bytes), int64(l.idsMax()-w.Len())*IDBytesMin)
}

func (w Extent) ShouldForget(before uint64, r *command.Roster) bool {
	l := &w.limits
	excess := w.Len() > l.IDs+l.IDs/forgetSlack || w.Bytes > l.Bytes+l.Bytes/forgetSlack
	return excess && before > w.Tail && l.retainsIDs(r)
}
