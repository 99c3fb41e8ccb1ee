package retention

import (
	"bytes"
	"encoding/binary"

	"github.com/kvorum/kvorum/libs/api"
)

// The store keeps the deleted rows of a bucket's revision index until after the next compaction, and one step of an iterator can
// pass any number of them. So the index is scanned in ranges of revisions, called windows, and the cost is checked between them.
// The windows grow as long as they are cheap to scan. For example, a scan from revision 100 that finds nothing reads [100, 104),
// [104, 120), [120, 184), and so on.
//
// The unit of all costs below is the cost of reading one index row.
const (
	// windowGrowth is the number of revisions in the first window that an index scan reads, and the factor by which the windows
	// grow.
	windowGrowth = 4
	// One window of an index scan covers at most windowRevisions revisions, unless the scan would then need more than windowsMax
	// windows.
	windowRevisions = 4096
	windowsMax      = 64
	// rowsPerWindow is the cost, in index rows, of opening an iterator for one window of revisions.
	rowsPerWindow = 16
	// rowsPerResult is added to a scan's budget for each version that goes into the page. It is about the cost, in index rows, of
	// returning the version.
	rowsPerResult = 16
	// rowsPerSearch is the cost, in index rows, of finding that a deleted key has a newer version.
	rowsPerSearch = 12
	// skippedPerRow is how many deleted index rows an iterator can skip for the cost of reading one row.
	skippedPerRow = 4
)

// indexScan answers a query by reading a bucket's revision index in the order of positions. It can be paused and
// continued.
type indexScan struct {
	r    *Reader
	rule *Rule
	q    *OrderedQuery
	// counting says that the scan only counts, and builds no page.
	counting bool

	// from is the state key at which the scan continues. Invariant: all earlier index rows have been handled.
	from []byte
	// last is the last revision that the scan covers.
	last int64
	// window is the number of revisions that the next iterator covers. It never exceeds windowMax.
	window, windowMax int64
	// budget is the cost that the scan may still spend. If it becomes negative, the deficit is carried over to the next call of
	// advance.
	budget int64

	// found counts the selected versions so far. Unless the scan is counting, versions has them in order.
	found    int64
	versions []*Version
	// replaced counts the rows that were passed because their key has a newer version.
	replaced int64
	// full says that the page has reached its limit, and takes only further versions with the same position as its last one. more
	// says that a version after the full page was found, which ends the scan.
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

// indexRevision returns the revision in the state key of an index row.
func indexRevision(stateKey []byte) int64 {
	return int64(binary.BigEndian.Uint64(stateKey[kindBytes:]))
}

// advance adds to the budget and continues the scan. It reports whether the scan has ended. The cost of each version that goes
// into the page is refunded, so the budget limits only the work that yields nothing.
func (s *indexScan) advance(budget int64) (done bool, err error) {
	s.budget += budget
	for !s.more && indexRevision(s.from) <= s.last {
		if s.budget <= 0 {
			return false, nil
		}
		before := s.budget
		windowEnd := min(indexRevision(s.from)+s.window, s.last+1)
		if err := s.scan(indexKey(s.rule.id, api.Position{Revision: windowEnd}, nil)); err != nil {
			return true, err
		}
		spent := before - s.budget
		if spent < budget/2 {
			s.window = min(s.window*windowGrowth, s.windowMax)
		}
	}
	return true, nil
}

// scan reads the index rows from s.from up to the state key to, which is excluded. It stops earlier if the budget is used up.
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
	// An iterator may tell how many rows it has visited, the deleted ones included.
	counting, ok := c.it.(interface{ Visited() int })
	if ok {
		s.budget -= int64(max(0, counting.Visited()-rows)) / skippedPerRow
	}
	return c.err()
}

// add handles one index row. A scan that only counts need not read the row's version, with two exceptions: the query may hide the
// version, or the query selects only newest versions and some key has several.
func (s *indexScan) add(stateKey []byte) error {
	if len(stateKey) <= indexKeyBytes {
		return corrupt(stateKey, "has a malformed key")
	}
	if s.q.Match != nil && !s.q.Match(stateKey[indexKeyBytes:]) {
		return nil
	}
	if s.counting && s.q.Hides == nil && (!s.q.NewestOnly || s.rule.Counts.Versions == s.rule.Keys+s.rule.Deleted) {
		s.found++
		return nil
	}
	s.budget -= rowsPerList
	v, err := s.version(stateKey)
	switch {
	case err != nil || v == nil:
		s.replaced++
	case s.q.hides(v):
	case s.counting:
		s.found++
	case s.full && v.Position() != s.versions[len(s.versions)-1].Position():
		s.more = true
	default:
		s.found++
		s.versions = append(s.versions, s.q.trim(v))
		s.budget += rowsPerList + rowsPerResult
		s.full = s.full || len(s.versions) >= s.q.Limit || (s.q.Full != nil && s.q.Full(v))
	}
	return err
}

// version reads the version that an index row names. It returns nil if the query selects only newest versions, and
// the key has a newer one.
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
		return !row.Position().After(at) || replaced // search reads the newest row first; if that replaces the version, returning true ends the search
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
