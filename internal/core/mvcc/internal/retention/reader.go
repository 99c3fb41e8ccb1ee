package retention

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// liveSource gives access to the current records of user keys, as of the same state as the retention rules' rows.
type liveSource interface {
	// Get returns a key's record, or nil.
	Get(key []byte) (*Version, error)
	// Replaced is like Get, as of before the current command. If brief is set, the record may lack its time, author and note.
	// Only a Writer calls it.
	Replaced(key []byte, brief bool) (*Version, error)
	// Scan calls fn with the records of a request's range in key order, until it returns false.
	Scan(key, end []byte, fn func(*Version) (bool, error)) error
	// Count returns the number of records in a request's range, without reading them all.
	Count(key, end []byte) (int64, error)
	// Value reads a key's value as of the timestamp at, which Rules.Hold must have kept from being discarded. If at is 0, it
	// reads the current value.
	Value(key []byte, at store.TS) ([]byte, error)
	// Check is called regularly during long reads. Its error ends the read.
	Check() error
}

// checkEvery is the number of rows that a scan passes between calls of liveSource.Check.
const checkEvery = 64

// Reader reads the versions that retention rules keep. Ranges are given as in requests: a key alone, or with an end.
type Reader struct {
	// Rules are those of the state that is read.
	Rules *Rules
	rows  rows
	live  liveSource
}

// newReader returns a Reader for a view with its rules and live records.
func newReader(view store.View, rules *Rules, live liveSource) *Reader {
	return &Reader{Rules: rules, rows: rows{view: view}, live: live}
}

// list is the list of versions that one retention rule has of one key. A Writer changes the embedded head, and then calls save.
type list struct {
	rule *Rule
	key  []byte
	head
	// storedHead is the head as it was last read or written. save compares it with the field head to find what has changed.
	storedHead head
	// live is the key's live record. It is nil if the key does not exist, and also if the record was not read.
	live *Version
}

func (l *list) decodeHead(stateKey, row []byte) error {
	c, err := decoder(stateKey, row)
	if err != nil {
		return err
	}
	l.fields(&c)
	l.storedHead = l.head
	return c.done(stateKey)
}

// readable returns the number of versions that versionAt can return: the rows, and the live record if it has been
// read.
func (l *list) readable() int64 {
	if l.live != nil {
		return l.rows() + 1
	}
	return l.rows()
}

// list reads a key's head row, which says which versions the rule has, but not the key's live record. A key without a head row
// has an empty list.
func (r *Reader) list(rule *Rule, key []byte) (*list, error) {
	l, stateKey := &list{rule: rule, key: key}, headKey(rule.id, key)
	row, err := r.rows.head(rule.id, stateKey)
	if err != nil || row == nil {
		return l, err
	}
	return l, l.decodeHead(stateKey, row)
}

// fullList is like list, but also reads the key's live record.
func (r *Reader) fullList(rule *Rule, key []byte) (*list, error) {
	l, err := r.list(rule, key)
	if err == nil && !l.deleted {
		l.live, err = r.live.Get(key)
	}
	return l, err
}

// versionAt returns version i of a key's list, where 0 is the oldest. For the index after the last retained version, it returns
// the live record l.live, which may be nil.
func (r *Reader) versionAt(l *list, i int64) (*Version, error) {
	if i == l.rows() {
		return l.live, nil
	}
	v := &Version{Key: l.key, rule: l.rule.id, number: l.first + i}
	stateKey := versionKey(v.rule, v.Key, v.number)
	c, err := r.rows.need(stateKey)
	if err != nil {
		return nil, err
	}
	v.fields(&c)
	return v, c.done(stateKey)
}

// search returns for how many of a key's versions the function old is true. Those must be the oldest versions: once old is false
// for a version, it must be false for all newer ones.
//
// It is a binary search that tries the newest version first, because most reads ask for that. For example, in a list
// with the revisions 3, 5, 8 and 9, a search for those up to 6 reads 9, 5 and 8, and returns 2.
func (r *Reader) search(l *list, old func(*Version) bool) (int64, error) {
	low, high := int64(0), l.readable()
	for i := high - 1; low < high; i = (low + high) / 2 { // start with the newest version, which most reads ask for
		v, err := r.versionAt(l, i)
		if err != nil {
			return 0, err
		}
		if old(v) {
			low = i + 1
		} else {
			high = i
		}
	}
	return low, nil
}

// newest returns the newest version of a key for which the function old is true, or nil. old must meet the same condition as for
// search.
func (r *Reader) newest(l *list, old func(*Version) bool) (found *Version, err error) {
	_, err = r.search(l, func(v *Version) bool {
		if old(v) {
			found = v
		}
		return found == v
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// lists calls fn with the version list of each key in a range that has a head row, in key order, until fn returns false. If
// withLive is set, it also reads the live records, and includes the keys that have a live record but no head row. Only a Writer
// may keep a list after fn has returned.
func (r *Reader) lists(rule *Rule, keys keyspace.Range, withLive bool, fn func(*list) (bool, error)) error {
	m := listMerger{r: r, rule: rule, fn: fn}
	defer m.close()
	return m.scan(keys, withLive)
}

// listMerger joins two sequences that are sorted by key: a retention rule's head rows, which describe each key's retained
// versions, and the live records. For example, head rows for a and b and live records for b and c give three lists: a with only a
// head row, b with both, and c with only a live record.
type listMerger struct {
	r    *Reader
	rule *Rule
	fn   func(*list) (bool, error)

	// heads iterates over the head rows. If more is set, it is at the first row that has not been passed to fn.
	heads *cursor
	more  bool

	calls   int   // how often fn has been called
	stopped bool  // fn has returned false
	current *list // the list that was reported last
}

// scan is Reader.lists. It may be called again for a later part of the same range, after the last key that fn has got.
func (m *listMerger) scan(keys keyspace.Range, withLive bool) error {
	keys = keys.Intersect(m.rule.keys())
	if keys.Empty() {
		return nil
	}
	if keys.Single() {
		read := m.r.list
		if withLive {
			read = m.r.fullList
		}
		l, err := read(m.rule, keys.Lower)
		if err == nil && (l.live != nil || l.head != head{}) {
			_, err = m.fn(l)
		}
		return err
	}
	// Most keys of a bucket have no head row, so the cursor of an earlier call is usually not behind.
	if heads := headKeys(m.rule.id, keys); m.heads == nil || (m.more && bytes.Compare(m.heads.key, heads.Lower) < 0) {
		m.close()
		m.heads = m.r.rows.scan(heads.Lower, heads.Upper)
		m.more = m.heads.next()
	}
	m.stopped = false
	if withLive {
		if err := m.r.live.Scan(keys.Lower, keys.End(), m.through); err != nil || m.stopped {
			return err
		}
	}
	_, err := m.through(nil)
	return err
}

func (m *listMerger) close() {
	if m.heads != nil {
		m.heads.close()
		m.heads = nil
	}
}

// newList returns an empty list of versions. It reuses the memory of the previous list, except in a Writer, which may keep lists.
func (m *listMerger) newList(key []byte, live *Version) *list {
	if m.current == nil || m.r.rows.written != nil {
		m.current = new(list)
	}
	*m.current = list{rule: m.rule, key: key, live: live}
	return m.current
}

// through passes to fn the version lists of all keys up to and including the key of the record live. If live is nil, it passes
// all remaining lists. It returns false if the scan must end.
func (m *listMerger) through(live *Version) (bool, error) {
	for m.more && (live == nil || bytes.Compare(m.heads.key[kindBytes:], live.Key) <= 0) {
		l := m.newList(bytes.Clone(m.heads.key[kindBytes:]), nil)
		if err := l.decodeHead(m.heads.key, m.heads.row); err != nil {
			return false, err
		}
		m.more = m.heads.next()
		if live != nil && bytes.Equal(l.key, live.Key) {
			l.live = live
			return m.report(l)
		}
		goOn, err := m.report(l)
		if err != nil || !goOn {
			return false, err
		}
	}
	if err := m.heads.err(); err != nil || live == nil {
		return false, err
	}
	return m.report(m.newList(live.Key, live))
}

// report passes a list to fn.
func (m *listMerger) report(l *list) (bool, error) {
	m.calls++
	if m.calls%checkEvery == 0 {
		if err := m.r.live.Check(); err != nil {
			return false, err
		}
	}
	goOn, err := m.fn(l)
	m.stopped = !goOn
	return goOn, err
}

// Value returns a version's value, which the caller may keep.
func (r *Reader) Value(v *Version) ([]byte, error) {
	switch {
	case v.Size == 0:
		return nil, nil
	case int64(len(v.Value)) == v.Size:
		return bytes.Clone(v.Value), nil
	case v.rule == 0 || v.valueAt != 0:
		return r.live.Value(v.Key, v.valueAt)
	}
	value := make([]byte, 0, v.Size)
	for n := range v.chunks() {
		c, err := r.rows.need(chunkKey(v.rule, v.Key, v.number, n))
		if err != nil {
			return nil, err
		}
		value = append(value, c.b...)
	}
	if int64(len(value)) != v.Size {
		return nil, corrupt(versionKey(v.rule, v.Key, v.number), "has a value of another size")
	}
	return value, nil
}

// Rows returns the number of a key's versions, apart from its live record.
func (r *Reader) Rows(rule *Rule, key []byte) (int64, error) {
	l, err := r.list(rule, key)
	return l.rows(), err
}

// Marker returns the marker of a key's deletion. It returns nil if the key exists, or if the retention rule has no marker for it.
func (r *Reader) Marker(rule *Rule, key []byte) (*Version, error) {
	l, err := r.list(rule, key)
	if err != nil || !l.deleted {
		return nil, err
	}
	return r.versionAt(l, l.rows()-1)
}

// Key returns the versions of a key under the rule's prefix, newest first.
func (r *Reader) Key(rule *Rule, key []byte) (versions []*Version, err error) {
	err = r.Keys(rule, key, nil, func(_ []byte, all []*Version) (bool, error) {
		versions = all
		return false, nil
	})
	return versions, err
}

// Keys calls fn with the versions of each key of a range, newest first, until it returns false.
func (r *Reader) Keys(rule *Rule, key, end []byte, fn func(key []byte, versions []*Version) (bool, error)) error {
	return r.lists(rule, keyspace.Of(key, end), true, func(l *list) (bool, error) {
		versions := make([]*Version, l.readable())
		for i := range versions {
			var err error
			if versions[i], err = r.versionAt(l, l.readable()-1-int64(i)); err != nil {
				return false, err
			}
		}
		return fn(l.key, versions)
	})
}
