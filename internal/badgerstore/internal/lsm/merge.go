package lsm

import (
	"bytes"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
)

// mergeJob is the input of one merge of tables. from is the source level, and upper has the input tables from it. to is the
// target level, and lower has its tables that overlap those in upper.
type mergeJob struct {
	from, to     int
	upper, lower []*table.Table
	below        []*table.Table // the tables of level to+1 that overlap the input
	above        []*table.Table // tables above the target level that overlap the input, but are not part of the merge
	deeper       bool           // a level below the target level overlaps the input
	dropFrom     uint64         // if not 0, the merge drops the state's versions from this timestamp on (see rollBack)
}

// bytes is the size of the input.
func (m *mergeJob) bytes() (n uint64) {
	for _, t := range slices.Concat(m.upper, m.lower) {
		n += uint64(t.Size())
	}
	return n
}

// overlapMax limits how many tables of the next level a merge's output table overlaps. That bounds the size of the later merge
// that moves the output table down.
const overlapMax = 10

// overlapsTooMany reports whether an output table that ends at key would exceed overlapMax.
func (m *mergeJob) overlapsTooMany(key []byte) bool {
	return len(m.below) > overlapMax && bytes.Compare(y.ParseKey(m.below[overlapMax].Smallest()), y.ParseKey(key)) <= 0
}

// advance drops the tables from m.below that end before key.
func (m *mergeJob) advance(key []byte) {
	for len(m.below) > 0 && bytes.Compare(y.ParseKey(m.below[0].Biggest()), y.ParseKey(key)) < 0 {
		m.below = m.below[1:]
	}
}

// pickMerge returns the next merge of a level, or nil if the level is empty. In level 0, whose tables overlap, it picks all
// tables. In other levels it picks one table, together with the other tables that hold versions of the same key (see splitter).
func pickMerge(db *badger.DB, level int, pick tablePicker) *mergeJob {
	upper := badgerx.Tables(db, level)
	if len(upper) == 0 {
		return nil
	}
	m := &mergeJob{from: level, to: level + 1, upper: upper}
	levels := db.Levels()
	if level == 0 {
		m.to = slices.IndexFunc(levels, func(l badger.LevelInfo) bool { return l.IsBaseLevel })
		slices.Reverse(m.upper) // the iterator needs the newest first
	} else {
		m.upper = rangeOf([]*table.Table{pick(upper, badgerx.Tables(db, m.to))}).overlapped(upper)
	}
	r := rangeOf(m.upper)
	m.lower = r.overlapped(badgerx.Tables(db, m.to))
	r = rangeOf(slices.Concat(m.upper, m.lower))
	for l := range m.to {
		m.above = append(m.above, r.overlapped(badgerx.Tables(db, l))...)
	}
	m.above = slices.DeleteFunc(m.above, func(t *table.Table) bool { return slices.Contains(m.upper, t) })
	for l := m.to + 1; l < len(levels); l++ {
		overlapped := r.overlapped(badgerx.Tables(db, l))
		m.deeper = m.deeper || len(overlapped) > 0
		if l == m.to+1 {
			m.below = overlapped
		}
	}
	return m
}

// iterator returns all versions of the merge's input, in Badger's order. If several tables have the same version, it returns the
// one written last.
func (m *mergeJob) iterator() y.Iterator {
	var all []y.Iterator
	for _, t := range m.upper {
		all = append(all, t.NewIterator(table.NOCACHE))
	}
	return table.NewMergeIterator(append(all, table.NewConcatIterator(m.lower, table.NOCACHE)), false)
}

// hidesAbove reports whether a tombstone hides an older value in a higher level. Higher levels normally have only newer versions,
// but an earlier release may have put older ones there by replaying a stale memtable.
func (m *mergeJob) hidesAbove(tombstone []byte) bool {
	hash := y.Hash(y.ParseKey(tombstone))
	return slices.ContainsFunc(m.above, func(t *table.Table) bool {
		if t.DoesNotHave(hash) {
			return false
		}
		it := t.NewIterator(table.NOCACHE)
		defer it.Close()
		it.Seek(tombstone)
		return it.Valid() && y.SameKey(it.Key(), tombstone) && it.Value().Meta&badgerx.Tombstone == 0
	})
}

// versionFilter decides which versions a merge keeps. floor is the oldest timestamp as of which the state may still be read. The
// filter keeps all versions of a key above floor, and the newest version at or below floor. If that version is a tombstone, it is
// kept only if it may hide a value in a table outside the merge.
type versionFilter struct {
	floor uint64
	job   *mergeJob
	key   []byte // the current key, with its timestamp
	done  bool   // the remaining versions of key are obsolete
}

// next reports whether to keep a version. Versions come in the iterator's order.
func (s *versionFilter) next(key []byte, meta byte) bool {
	if !y.SameKey(key, s.key) {
		s.key, s.done = append(s.key[:0], key...), false
	}
	if s.done {
		return false
	}
	if version := y.ParseTs(key); version > s.floor {
		return s.job.dropFrom == 0 || version < s.job.dropFrom || key[0] != statePrefix
	}
	s.done = true
	return meta&badgerx.Tombstone == 0 || s.job.deeper || s.job.hidesAbove(key)
}

// keyRange includes both ends.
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
