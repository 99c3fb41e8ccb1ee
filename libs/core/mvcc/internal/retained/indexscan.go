package retained

import (
	"bytes"
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/api"
)

// The index is scanned in windows of revisions, between which its cost is checked: its deleted
// rows stay in the store until after the next compaction. A window grows while it is cheap.
const (
	windowGrowth = 4
	// A window has at most windowRevisions, or that part of all revisions which makes windowsMax windows.
	windowRevisions = 4096
	windowsMax      = 64
	// rowsPerWindow is the cost of opening a window, in index rows.
	rowsPerWindow = 16
	// rowsPerResult is what a version of a page adds to the budget: about the cost of returning it.
	rowsPerResult = 16
	// rowsPerSearch is the cost of finding that a deleted key has a newer version.
	rowsPerSearch = 12
	// skippedPerRow deleted rows cost as much as one that is read.
	skippedPerRow = 4
)

// indexScan answers a query from a bucket's revision index, in steps.
type indexScan struct {
	r        *Reader
	rule     *Rule
	q        *Query
	counting bool

	from              []byte // the next state key
	last              int64  // revision
	window, windowMax int64
	budget            int64 // in index rows

	found      int64
	replaced   int64 // rows that were passed because their key has a newer version
	versions   []*Version
	full, more bool
}

func newIndexScan(s *listScan) *indexScan {
	q, last := &s.q, min(s.q.Through, s.rule.Last)
	return &indexScan{
		r: s.r, rule: s.rule, q: q, counting: s.top == nil, last: last,
		from:   indexKey(s.rule.id, api.Position{Revision: q.After.Revision, Sub: q.After.Sub + 1}, nil),
		window: windowGrowth, windowMax: max(windowRevisions, (last-q.After.Revision)/windowsMax),
	}
}

func indexRevision(stateKey []byte) int64 {
	return int64(binary.BigEndian.Uint64(stateKey[kindBytes:]))
}

// advance passes about so many rows that yield nothing.
func (s *indexScan) advance(rows int64) (done bool, err error) {
	for s.budget += rows; err == nil && !s.more && indexRevision(s.from) <= s.last; {
		if s.budget <= 0 {
			return false, nil
		}
		before := s.budget
		err = s.scan(indexKey(s.rule.id, api.Position{Revision: min(indexRevision(s.from)+s.window, s.last+1)}, nil))
		if before-s.budget < rows/2 {
			s.window = min(s.window*windowGrowth, s.windowMax)
		}
	}
	return true, err
}

// scan reads the index up to a state key, or until the budget is used.
func (s *indexScan) scan(to []byte) error {
	c := s.r.rows.scan(s.from, to)
	defer c.close()
	s.from = to
	rows := 0
	for !s.more && c.next() {
		rows++
		if rows%checkEvery == 0 {
			if err := s.r.live.Check(); err != nil {
				return err
			}
		}
		if err := s.add(c.key); err != nil {
			return err
		}
		s.budget--
		if s.budget <= 0 {
			s.from = append(bytes.Clone(c.key), 0)
			break
		}
	}
	s.budget -= rowsPerWindow
	if counting, ok := c.it.(interface{ Visited() int }); ok {
		s.budget -= int64(max(0, counting.Visited()-rows)) / skippedPerRow
	}
	return c.err()
}

func (s *indexScan) add(stateKey []byte) error {
	if len(stateKey) <= indexKeyBytes {
		return corrupt(stateKey, "has a malformed key")
	}
	if s.q.Match != nil && !s.q.Match(stateKey[indexKeyBytes:]) {
		return nil
	}
	if s.counting && (!s.q.NewestOnly || s.rule.Counts.Versions == s.rule.Keys+s.rule.Deleted) {
		s.found++
		return nil
	}
	s.budget -= rowsPerList
	v, err := s.version(stateKey)
	switch {
	case err != nil || v == nil:
		s.replaced++
	case s.counting:
		s.found++
	case s.full && v.Position() != s.versions[len(s.versions)-1].Position():
		s.more = true
	default:
		s.found++
		s.versions, s.budget = append(s.versions, s.q.trim(v)), s.budget+rowsPerList+rowsPerResult
		s.full = s.full || len(s.versions) >= s.q.Limit || s.q.Full != nil && s.q.Full(v)
	}
	return err
}

// version reads the version of an index row. It is nil if only the newest is selected, and that is another.
func (s *indexScan) version(stateKey []byte) (*Version, error) {
	key := bytes.Clone(stateKey[indexKeyBytes:])
	at := api.Position{Revision: indexRevision(stateKey), Sub: int64(binary.BigEndian.Uint32(stateKey[kindBytes+8:]))}
	live, err := s.r.live.Get(key)
	switch {
	case err != nil:
		return nil, err
	case live != nil && live.Position() == at:
		return live, nil
	case live != nil && live.Position().After(at) && s.q.NewestOnly:
		return nil, nil
	}
	l, err := s.r.list(s.rule, key)
	if err != nil {
		return nil, err
	}
	var v *Version
	replaced := false
	_, err = s.r.search(l, func(row *Version) bool {
		if row.Position() == at {
			v = row
		}
		replaced = s.q.NewestOnly && row.Position().After(at)
		return !row.Position().After(at) || replaced // the newest row is read first, and then ends the search
	})
	switch {
	case err != nil || replaced:
		s.budget -= rowsPerSearch
		return nil, err
	case v == nil:
		return nil, corrupt(stateKey, "names no version")
	}
	return v, nil
}
