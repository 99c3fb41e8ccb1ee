package badgerstore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// mergeJob is what is written anew at once: tables of a level, together with those of a lower
// one that have keys in the same range.
type mergeJob struct {
	from, to     int
	upper, lower []*table.Table
	below        []*table.Table // of the level after that, in the same range
	above        []*table.Table // of higher levels than to, in the same range, and not merged
	deeper       bool           // some lower level has tables in the range
}

// bytes is the size of all that is merged.
func (m *mergeJob) bytes() (n uint64) {
	for _, t := range slices.Concat(m.upper, m.lower) {
		n += uint64(t.Size())
	}
	return n
}

// spanMax is how many tables of the next level a table may overlap. They are merged with it
// one day.
const spanMax = 10

// spans reports whether a table that goes up to key would overlap too many of the next level.
func (m *mergeJob) spans(key []byte) bool {
	return len(m.below) > spanMax && bytes.Compare(y.ParseKey(m.below[spanMax].Smallest()), y.ParseKey(key)) <= 0
}

// pass forgets those that a table from key on does not overlap.
func (m *mergeJob) pass(key []byte) {
	for len(m.below) > 0 && bytes.Compare(y.ParseKey(m.below[0].Biggest()), y.ParseKey(key)) < 0 {
		m.below = m.below[1:]
	}
}

// verify finds damage, which would otherwise get valid checksums in new tables.
func (m *mergeJob) verify(dir string) error {
	for _, t := range slices.Concat(m.upper, m.lower) {
		if err := verifyBlocks(t); err != nil {
			return corruptf(dir, "%v", err)
		}
	}
	return nil
}

// mergeOf is what to merge of a level; nil if it is empty. Of level 0, whose tables have any
// keys, it is all, of others the table that has waited longest, with the rest of its run (see
// splitter).
func mergeOf(db *badger.DB, level int) *mergeJob {
	upper := tablesAt(db, level)
	if len(upper) == 0 {
		return nil
	}
	m := &mergeJob{from: level, to: level + 1, upper: upper}
	levels := db.Levels()
	if level == 0 {
		m.to = slices.IndexFunc(levels, func(l badger.LevelInfo) bool { return l.IsBaseLevel })
		slices.Reverse(m.upper) // the newest first, as for the iterator
	} else {
		oldest := slices.MinFunc(upper, func(a, b *table.Table) int { return cmp.Compare(a.MaxVersion(), b.MaxVersion()) })
		m.upper = rangeOf([]*table.Table{oldest}).overlapped(upper)
	}
	r := rangeOf(m.upper)
	m.lower = r.overlapped(tablesAt(db, m.to))
	r = rangeOf(slices.Concat(m.upper, m.lower))
	for l := range m.to {
		m.above = append(m.above, r.overlapped(tablesAt(db, l))...)
	}
	m.above = slices.DeleteFunc(m.above, func(t *table.Table) bool { return slices.Contains(m.upper, t) })
	for l := m.to + 1; l < len(levels); l++ {
		overlapped := r.overlapped(tablesAt(db, l))
		m.deeper = m.deeper || len(overlapped) > 0
		if l == m.to+1 {
			m.below = overlapped
		}
	}
	return m
}

// iterator goes through all versions, in the order of the keys and the newest first. Of the
// same version in several tables it has the one written last.
func (m *mergeJob) iterator() y.Iterator {
	var all []y.Iterator
	for _, t := range m.upper {
		all = append(all, t.NewIterator(table.NOCACHE))
	}
	return table.NewMergeIterator(append(all, table.NewConcatIterator(m.lower, table.NOCACHE)), false)
}

// hidesAbove reports whether a tombstone hides a value in a higher level. Older versions are there
// if an earlier release has replayed a stale memtable.
func (m *mergeJob) hidesAbove(tombstone []byte) bool {
	hash := y.Hash(y.ParseKey(tombstone))
	return slices.ContainsFunc(m.above, func(t *table.Table) bool {
		if t.DoesNotHave(hash) {
			return false
		}
		it := t.NewIterator(table.NOCACHE)
		defer it.Close()
		it.Seek(tombstone)
		return it.Valid() && y.SameKey(it.Key(), tombstone) && it.Value().Meta&deleted == 0
	})
}

// survivors tells which versions of a key are still needed: those after the floor, and the
// newest one before. If that is a deletion, it is needed as long as it may hide others.
type survivors struct {
	floor uint64
	job   *mergeJob
	key   []byte // with the version
	done  bool   // nobody needs older ones
}

// next takes the versions in the iterator's order, and reports whether each is needed.
func (s *survivors) next(key []byte, meta byte) bool {
	if !y.SameKey(key, s.key) {
		s.key, s.done = append(s.key[:0], key...), false
	}
	if s.done {
		return false
	}
	if y.ParseTs(key) > s.floor {
		return true
	}
	s.done = true
	return meta&deleted == 0 || s.job.deeper || s.job.hidesAbove(key)
}

// keyRange has both ends.
type keyRange struct{ first, last []byte }

func rangeOf(tables []*table.Table) (r keyRange) {
	for i, t := range tables {
		if first := y.ParseKey(t.Smallest()); i == 0 || bytes.Compare(first, r.first) < 0 {
			r.first = first
		}
		if last := y.ParseKey(t.Biggest()); i == 0 || bytes.Compare(last, r.last) > 0 {
			r.last = last
		}
	}
	return r
}

func (r keyRange) overlapped(tables []*table.Table) []*table.Table {
	return slices.DeleteFunc(tables, func(t *table.Table) bool {
		return bytes.Compare(y.ParseKey(t.Biggest()), r.first) < 0 || bytes.Compare(y.ParseKey(t.Smallest()), r.last) > 0
	})
}
