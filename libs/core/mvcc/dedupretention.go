package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// From cluster version 6 on, a new message id evicts none. The window grows, until a tick of the
// leader names the ids that are old enough. At dedupGrowth times its size, writes with new ids are
// refused. The digest has such a tick as
//
//	'F' | oldest 8
const (
	dedupGrowth = 8
	// forgetRecordsMax bounds the records that one tick deletes.
	forgetRecordsMax = 16_384
	// forgetSlack is the fraction by which the window exceeds its size before a tick is worth an entry.
	forgetSlack = 256

	// IDRoomMax is Published.IDRoom of an empty window, and IDBytesMin the least that an id takes of it.
	IDRoomMax  = dedupGrowth * api.DedupWindowBytes
	IDBytesMin = api.DedupWindowBytes / api.DedupWindowIDs
)

var errIDsFull = api.Errorf(api.KindOverloaded, "too many writes with a message id in the last %d s: try again later", api.DedupMinMillis/1000)

// idWindow is the extent of the window.
type idWindow struct {
	tail, head uint64
	bytes      int
}

func (d *dedup) window() idWindow { return idWindow{d.tail, d.head, d.bytes} }

func (w idWindow) len() int { return int(w.head - w.tail) }

// retainsIDs reports whether only ticks evict.
func (l *limits) retainsIDs(r *command.Roster) bool {
	return l.dedupGrowth > 1 && r.GetVersion() >= roster.Version6
}

// idsMax bounds the ids in the window at any cluster version.
func (l *limits) idsMax() int { return l.dedupIDs * max(l.dedupGrowth, 1) }

// full reports whether a write with a new id must be refused.
func (d *dedup) full(r *command.Roster) bool {
	l := &d.limits
	return l.retainsIDs(r) && (d.len() >= l.idsMax() || d.bytes >= l.dedupBytes*l.dedupGrowth)
}

// forget evicts the ids below a number, as far as the window exceeds its size.
func (d *dedupWriter) forget(before uint64, r *command.Roster) {
	l := &d.limits
	if before == 0 || !l.retainsIDs(r) {
		return
	}
	for end := len(d.out.muts) + forgetRecordsMax; d.tail < before && len(d.out.muts) < end && d.len() > 1; d.evict() {
		if d.len() <= l.dedupIDs && d.bytes <= l.dedupBytes {
			break
		}
	}
	if len(d.ring) >= 4*l.dedupIDs && d.len() < len(d.ring)/4 {
		d.resize(len(d.ring) / 2)
	}
	d.digest.tagged('F', int64(d.tail))
}

// NextID returns the number that the next message id will have.
func (p *Published) NextID() uint64 { return p.ids.head }

// IDRoom returns the bytes that new message ids may take before writes are refused.
func (p *Published) IDRoom() int64 {
	l := &p.m.limits
	if !l.retainsIDs(p.Roster) {
		return IDRoomMax
	}
	return min(int64(l.dedupBytes*l.dedupGrowth-p.ids.bytes), int64(l.idsMax()-p.ids.len())*IDBytesMin)
}

// ForgetIDs returns the command that evicts message ids below a number, or nil if that is not due.
func (p *Published) ForgetIDs(before uint64) *command.Command {
	l := &p.m.limits
	excess := p.ids.len() > l.dedupIDs+l.dedupIDs/forgetSlack || p.ids.bytes > l.dedupBytes+l.dedupBytes/forgetSlack
	if !excess || before <= p.ids.tail || !l.retainsIDs(p.Roster) {
		return nil
	}
	return &command.Command{Op: &command.Command_Tick{Tick: &command.Tick{ForgetIdsBefore: before}}}
}

// Recall returns the result of a command that has been applied under its message id, and changes
// nothing. It must not run concurrently with Apply.
func (m *Machine) Recall(c *command.Command) (res Result, found bool, err error) {
	view, err := m.st.Read(store.EndOf(m.meta.index))
	if err != nil {
		return Result{}, false, err
	}
	defer view.Close()
	if res, found, err = m.dedup.recall(view, m.dedup.hash(c.MsgId), c, len(m.auth.Users) > 0); found && !res.Duplicate {
		res.fail(res.Err, m.meta.revision)
	}
	return res, found, err
}
