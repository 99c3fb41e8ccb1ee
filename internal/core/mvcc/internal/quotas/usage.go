package quotas

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// ended records a quota's total of replaced bytes at the end of the log entry at index.
type ended struct {
	quota    *quota
	index    uint64
	replaced int64
}

// growthOf returns how a change of a key alters a quota's usage, not counting retained versions. before and after are the sizes
// of the key's value, or -1 if the key does not exist.
func growthOf(key []byte, before, after int64) (g amounts) {
	if before >= 0 {
		g = amounts{-int64(len(key)) - before, -1, int64(len(key)) + before}
	}
	if after >= 0 {
		g.bytes, g.keys = g.bytes+int64(len(key))+after, g.keys+1
	}
	return g
}

func (a *Applier) touch(q *quota) {
	if !q.dirty {
		q.dirty, a.dirty = true, append(a.dirty, q)
	}
}

func (a *Applier) add(key []byte, g amounts) {
	for q := a.all.covering(key); q != nil; q = q.parent {
		q.replaced += g.history
		if q.counts(key) {
			q.bytes, q.keys = q.bytes+g.bytes, q.keys+g.keys
		}
		a.touch(q)
	}
}

func (a *Applier) addRetained(key []byte, bytes int64) { a.add(key, amounts{bytes: bytes}) }

// EndPart implements feature.Observer.
func (a *Applier) EndPart(muts []store.Mutation) ([]store.Mutation, error) { return a.EndCommand(muts) }

// Spilled implements feature.Observer. It has nothing to do, because the counters are kept in memory.
func (*Applier) Spilled(store.View) {}

// EndCommand adds the command's changes to the usage.
func (a *Applier) EndCommand(muts []store.Mutation) ([]store.Mutation, error) {
	if len(a.all) > 0 {
		now := a.store.Command()
		restoring := !capability.Quotas.In(now.Roster)
		for sub := range now.Changes {
			key, before, after := a.store.Sizes(sub)
			g := growthOf(key, before, after)
			if restoring { // a restored store is compacted, so it has no history
				g.history = 0
			}
			a.add(key, g)
		}
	}
	for _, m := range a.muts {
		muts = a.write(muts, m)
	}
	a.muts = nil
	return muts, nil
}

func (a *Applier) write(muts []store.Mutation, m store.Mutation) []store.Mutation {
	a.store.Digest(feature.AppendEffect(nil, 'q', m.Key, m.Value))
	return append(muts, m)
}

// EndEntry writes the counters that have changed.
func (a *Applier) EndEntry(index uint64, muts []store.Mutation) []store.Mutation {
	for _, q := range a.dirty {
		muts = a.write(muts, q.countersRow(store.EndOf(index)))
		q.dirty, a.ended = false, append(a.ended, ended{q, index, q.replaced})
	}
	a.dirty = a.dirty[:0]
	return muts
}

// EndBatch updates the list of quotas that List returns.
func (a *Applier) EndBatch() {
	if a.reshaped {
		a.shown = make([]*kvpb.Quota, len(a.all))
		for i, q := range a.all {
			a.shown[i] = q.show()
		}
	} else if len(a.ended) > 0 {
		a.shown = slices.Clone(a.shown)
		for _, e := range a.ended {
			a.shown[e.quota.place] = e.quota.show()
		}
	}
	a.ended, a.reshaped = a.ended[:0], false
}

// Compact subtracts from each quota's usage the history that was replaced up to the end of the log entry at index. If index is
// the current entry, it subtracts all history. The subtraction is not rolled back, so the command must not fail afterwards.
func (a *Applier) Compact(index uint64) error {
	if !slices.ContainsFunc(a.all, func(q *quota) bool { return q.used().history > 0 }) {
		return nil
	}
	view, err := a.store.ReadEntry(index)
	if err != nil {
		return err
	}
	defer view.Close()
	inBatch := map[*quota]int64{}
	for _, e := range a.ended {
		if e.index <= index {
			inBatch[e.quota] = e.replaced
		}
	}
	for _, q := range a.all {
		if q.used().history == 0 {
			continue
		}
		stored, err := q.readCounters(view)
		if err != nil {
			return err
		}
		q.compacted = max(q.compacted, inBatch[q])
		if index == a.store.Command().TS.Index() {
			q.compacted = q.replaced
		} else if stored.id == q.id {
			q.compacted = max(q.compacted, stored.replaced)
		}
		a.touch(q)
	}
	return nil
}
