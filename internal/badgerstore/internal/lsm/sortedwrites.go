package lsm

import (
	"bytes"
	"cmp"
	"math"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/core/store"
)

// sortedWrites holds buffered writes in Badger's order. It is filled only for scans. The tree has
// its own lock and never shrinks, so an iterator can keep using it after the flush.
type sortedWrites struct {
	*btree.BTreeG[*store.Mutation]
}

func newSortedWrites() sortedWrites {
	return sortedWrites{btree.NewBTreeG(func(a, b *store.Mutation) bool { return compareVersions(a, b) < 0 })}
}

// compareVersions is Badger's order: ascending keys, then descending versions.
func compareVersions(a, b *store.Mutation) int {
	return cmp.Or(bytes.Compare(a.Key, b.Key), cmp.Compare(b.TS, a.TS))
}

// sorted returns the buffered writes, which Badger may not have yet, with the younger buffer first. ok is false while a buffer
// has writes that are older than versions in Badger (see pending.add). The caller must then flush and try again.
func (p *pending) sorted() (all [2]sortedWrites, ok bool) {
	p.sorting.Lock()
	defer p.sorting.Unlock()
	var more [2][]write
	p.mu.RLock()
	ok = !p.young.late && !p.old.late
	if ok {
		for i, ws := range [...]*writes{p.young, p.old} {
			all[i], more[i] = ws.tree, append(more[i], ws.list[ws.inTree:]...)
			ws.inTree = len(ws.list)
		}
	}
	p.mu.RUnlock() // sorting must not block the writer
	for i := range more {
		var hint btree.PathHint // speeds up a large delete, whose writes are in key order
		for j := range more[i] {
			all[i].SetHint(&more[i][j].Mutation, &hint)
		}
	}
	return all, ok
}

// first returns the newest version of the first key in [lower, upper), or nil.
func (s sortedWrites) first(lower, upper []byte) *store.Mutation {
	if m := s.from(lower, math.MaxUint64); m != nil && (upper == nil || bytes.Compare(m.Key, upper) < 0) {
		return m
	}
	return nil
}

// last returns the newest version of the last key in [lower, upper), or nil.
func (s sortedWrites) last(lower, upper []byte) *store.Mutation {
	if m := s.before(upper); m != nil && bytes.Compare(m.Key, lower) >= 0 {
		return s.from(m.Key, math.MaxUint64)
	}
	return nil
}

// asOf returns the version of newest.Key that is visible at ts, or nil. newest must be that key's newest buffered version.
func (s sortedWrites) asOf(newest *store.Mutation, ts store.TS) *store.Mutation {
	if newest.TS <= ts {
		return newest
	}
	if m := s.from(newest.Key, ts); m != nil && bytes.Equal(m.Key, newest.Key) {
		return m
	}
	return nil
}

// from returns the version of key at ts, or else the newest version of the next key.
func (s sortedWrites) from(key []byte, ts store.TS) (found *store.Mutation) {
	s.Ascend(&store.Mutation{Key: key, TS: ts}, func(m *store.Mutation) bool {
		found = m
		return false
	})
	return found
}

// before returns the oldest version of the last key before key. A nil key means no bound.
func (s sortedWrites) before(key []byte) (found *store.Mutation) {
	if key == nil {
		found, _ = s.Max()
		return found
	}
	s.Descend(&store.Mutation{Key: key, TS: math.MaxUint64}, func(m *store.Mutation) bool {
		found = m
		return false
	})
	return found
}
