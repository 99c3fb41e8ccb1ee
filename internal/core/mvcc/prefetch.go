package mvcc

import (
	"bytes"
	"iter"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// prefetch loads the records of the keys that a transaction deletes one by one into the cache of recent writes. If the keys are
// many and close together, one scan is much faster than a lookup of each key.
func (b *batch) prefetch(ops []*kvpb.RequestOp) error {
	if len(ops) < b.m.limits.prefetchKeys {
		return nil
	}
	keys := b.uncached(ops)
	if len(keys) < b.m.limits.prefetchKeys {
		return nil
	}
	if b.lookups < b.m.limits.prefetchAfter {
		b.lookups += len(keys)
		return nil
	}
	slices.SortFunc(keys, bytes.Compare)
	first, end := keys[0], append(bytes.Clone(keys[len(keys)-1]), 0)
	if between, err := b.Src.About(first, end); err != nil || between > pending.WalkMax*len(keys) {
		return err
	}
	lower, upper := stored.UserBounds(first, end)
	it := b.Src.Iterator(lower, upper, false)
	defer it.Close()
	for it.Next() {
		key := it.Key()[1:]
		for len(keys) > 0 && bytes.Compare(keys[0], key) < 0 {
			keys = keys[1:]
		}
		if len(keys) == 0 || !bytes.Equal(keys[0], key) {
			continue
		}
		rec, err := stored.DecodeRecord(key, it.Value())
		if err != nil {
			return err
		}
		b.m.hot.Set(&pending.Version{Key: key, Rec: &rec})
	}
	return it.Err()
}

// uncached returns the keys that the operations delete one by one and that the cache of recent writes lacks. It leaves out keys
// that the batch has changed, because the cache reflects the state before the batch, and is not told of all of the batch's
// deletions.
func (b *batch) uncached(ops []*kvpb.RequestOp) [][]byte {
	keys := make([][]byte, 0, len(ops))
	for _, op := range ops {
		if r := op.GetDeleteRange(); r != nil && len(r.RangeEnd) == 0 && !r.PrevKv && b.Src.Overlay.Find(r.Key, b.Src.TS) == nil {
			keys = append(keys, r.Key)
		}
	}
	n := 0
	for i, place := range b.m.hot.FindAll(keys) {
		if place == nil {
			keys[n] = keys[i]
			n++
		}
	}
	return keys[:n]
}

// prefetcher returns a function to call before each log entry is applied. That function makes the view prefetch the keys of the
// next entries, about prefetchWindowKeys at a time.
//
// Prefetching matters for a backlog of entries, which is applied in large batches. Otherwise each lookup would wait for the disk
// in turn, and the backlog could grow although the disk has spare capacity.
func (m *Machine) prefetcher(view store.View, entries []Entry) func(entry int) {
	p, ok := view.(store.Prefetcher)
	if !ok {
		return func(int) {}
	}
	next := 0 // the first entry that has not been prefetched
	window := func(yield func([]byte) bool) {
		for keys := 0; next < len(entries) && keys < prefetchWindowKeys; {
			next++
			for key := range m.lookups(&entries[next-1]) {
				keys++
				if !yield(key) {
					return
				}
			}
		}
	}
	return func(entry int) {
		if entry >= next {
			next = entry
			p.Prefetch(window)
		}
	}
}

// lookups yields the state keys that an entry is likely to read one by one: those of its puts, deletes and
// comparisons that the cache of recent writes lacks.
func (m *Machine) lookups(e *Entry) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var buf, last []byte
		for _, c := range e.Commands {
			for _, key := range keysOf(c) {
				if len(key) == 0 || bytes.Equal(key, last) {
					continue
				}
				last = key
				if _, _, known := m.hot.Get(key); known {
					continue
				}
				buf = stored.AppendUserKey(buf[:0], key)
				if !yield(buf) {
					return
				}
			}
		}
	}
}

// keysOf returns the keys that a command compares, puts or deletes, ignoring failure branches and nested transactions. The result
// can contain empty keys.
func keysOf(c *command.Command) [][]byte {
	keys := [][]byte{c.GetPut().GetKey(), c.GetDeleteRange().GetKey()}
	for _, compare := range c.GetTxn().GetCompare() {
		keys = append(keys, compare.GetKey())
	}
	for _, op := range c.GetTxn().GetSuccess() {
		keys = append(keys, op.GetPut().GetKey(), op.GetDeleteRange().GetKey())
	}
	return keys
}
