package mvcc

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A purge removes retained versions, but the history keeps their values until it is compacted. So a purge also leaves a mark, and
// reads of the history refuse the values that a mark covers (hidden.go). Reads and writes of current values never look at marks.
//
// A mark takes effect after a delay, so that a paged list or a watch that reconnects does not fail because of a purge that
// happened a moment ago. The delay is measured with the times of log entries, because a hidden value fails a transaction when that
// is applied. The first entry after the delay makes the mark effective, and the leader proposes a Sweep if there is no other.
//
// That entry also ends its batch. So every command sees the marks that are effective in the published state, however the entries
// are divided into batches, and finds their rows in the store.

// markPurge stores the mark of the current command, which has been committed.
func (b *batch) markPurge(keys *feature.Purged) error {
	if keys.KeepsHistory || !capability.PurgeMarks.In(b.roster) || keyspace.Of(keys.Key, keys.End).Empty() {
		return nil
	}
	m := stored.PurgeMark{Key: keys.Key, End: keys.End, Filter: keys.Filter, Before: keys.Before, Revision: b.meta.Revision, TS: b.Src.TS}
	mark, index, err := m.Rows()
	if err != nil {
		return err
	}
	b.Muts = append(b.Muts, mark, index)
	b.m.digest.Effect(feature.AppendEffect(nil, 'x', mark.Key, mark.Value))

	due := b.meta.Time + b.m.limits.purgeDelay
	group, earlier := stored.PurgeGroup{Due: due + purgeGroupNanos, Revision: m.Revision, TS: m.TS}, b.purges.Waiting
	if last := len(earlier) - 1; last >= 0 && earlier[last].Due >= due {
		group.Due, earlier = earlier[last].Due, earlier[:last]
	}
	b.purges.Waiting, b.purgesChanged = append(slices.Clip(earlier), group), true
	return nil
}

// endPurges ends an entry: it makes the marks effective whose delay has passed, and stores the groups if they have changed.
func (b *batch) endPurges(index uint64) error {
	for p := &b.purges; purgesDue(p, b.meta.Time); {
		p.Effective, p.Waiting, b.purgesChanged = p.Waiting[0], p.Waiting[1:], true
	}
	if !b.purgesChanged {
		return nil
	}
	b.purgesChanged = false
	groups, err := b.purges.Row(store.EndOf(index))
	b.Muts = append(b.Muts, groups)
	b.m.digest.Effect(feature.AppendEffect(nil, 'y', groups.Value))
	return err
}

// purgesDue reports whether an entry with the given time would make marks effective.
func purgesDue(p *stored.Purges, time int64) bool {
	return len(p.Waiting) > 0 && p.Waiting[0].Due <= time
}

// trimPurges removes up to limit marks from before a compacted revision, and reports whether there are more.
func (m *Machine) trimPurges(view store.View, limit int, bound int64) (more bool, err error) {
	if m.purges.Effective.TS == 0 && len(m.purges.Waiting) == 0 {
		return false, nil
	}
	// Marks are trimmed before change records. A change record has the key of its last revision, so it can lack earlier ones.
	from := max(m.trimmedPurges, m.trimmed-min(m.trimmed, store.MaxCommands))
	muts, next, err := stored.TrimPurges(view, from, bound, limit, store.EndOf(m.meta.Index))
	if err == nil && len(muts) > 0 {
		err = m.st.Write(muts)
	}
	m.trimmedPurges = next
	return next < bound, err
}
