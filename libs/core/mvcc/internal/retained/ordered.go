package retained

import (
	"bytes"
	"math"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
)

// Query selects versions of a rule.
type Query struct {
	// Match, if not nil, selects keys. Spans, if any, contain all that it selects; they are sorted and disjoint.
	Match      func(key []byte) bool
	Spans      []Span
	After      api.Position // exclusive
	Through    int64        // the last revision; 0: no bound
	Limit      int          // at least 1
	NewestOnly bool         // only the newest version of each key
	KeysOnly   bool         // the caller needs no values
	First      bool         // the first page of a listing, which can afford to read all lists
	// Full, if not nil, may be called with the versions in order, and reports whether they are enough.
	Full func(*Version) bool
}

// Span is a range of keys, given as in requests.
type Span struct {
	Key, End []byte
	// Seek returns a lower bound for the selected keys from a key on. It is nil if all are selected.
	Seek func(key []byte) []byte
}

const (
	// rowsPerList is about how many index rows cost as much as reading one list.
	rowsPerList = 4
	// A query starts with firstLists, or with that part of its limit.
	firstLists = 16
	// seekAfter is the number of unselected keys after which a scan considers a seek.
	seekAfter = 32
	// listsPerLookup is about how many lists cost as much as looking up one version.
	listsPerLookup = 4
	// The index is given up if it yields nothing for the cost of this part of a bucket's lists.
	giveUpShare = 32
)

// Page is the result of a query.
type Page struct {
	Versions []*Version
	More     bool
	// Count is the result of Reader.Count if finding the page has shown it, and otherwise 0.
	Count int64
}

// Ordered returns versions in the order of their positions. It exceeds the limit only by versions
// with the same position as the last one.
func (r *Reader) Ordered(rule *Rule, q Query) (p Page, err error) {
	s := r.newScan(rule, q)
	s.top = &Top{Limit: s.q.Limit}
	index, err := s.run()
	if index != nil {
		p.Versions, p.More = index.versions, index.more
	} else if p.Versions, p.More = s.top.Result(); q.NewestOnly {
		p.Count = s.found
	}
	if !p.More {
		p.Count = int64(len(p.Versions))
	}
	return p, err
}

// Count returns the number of versions that a query without a limit selects. For all keys and
// revisions of a bucket it takes constant time.
func (r *Reader) Count(rule *Rule, q Query) (n int64, err error) {
	s := r.newScan(rule, q)
	if q.After.Revision > 0 || s.q.Through < rule.Last || !rule.Bucket || rule.adopting {
		index, err := s.run()
		if index != nil {
			return index.found, err
		}
		return s.found, err
	}
	spans := s.spans
	s.spans, s.unbounded = nil, true
	for _, span := range spans {
		if span.Seek != nil || len(span.End) == 0 {
			s.spans = append(s.spans, span)
			continue
		}
		found, err := r.countAll(rule, s.keys(span), q.NewestOnly)
		if err != nil {
			return 0, err
		}
		n += found
	}
	_, err = s.advance(math.MaxInt64)
	return n + s.found, err
}

// countAll counts the versions in a range of a bucket without reading its live records.
func (r *Reader) countAll(rule *Rule, keys keyspace.Range, newestOnly bool) (n int64, err error) {
	all := rule.Counts.Versions
	if newestOnly {
		all = rule.Keys + rule.Deleted
	}
	if keys.Covers(rule.keys()) {
		return all, nil
	}
	if n, err = r.live.Count(keys.Lower, keys.End()); err != nil || all == rule.Keys {
		return n, err
	}
	err = r.lists(rule, keys, false, func(l *list) (bool, error) {
		if newestOnly {
			n += bits(l.deleted)
		} else {
			n += l.rows()
		}
		return true, nil
	})
	return n, err
}

// listScan answers a query from the lists of its spans, in steps.
type listScan struct {
	r         *Reader
	rule      *Rule
	q         Query
	top       *Top // nil: only count
	unbounded bool // all revisions are counted
	found     int64

	spans  []Span // that are left
	from   []byte // the first of them continues here
	misses int
	seekTo []byte
}

func (r *Reader) newScan(rule *Rule, q Query) *listScan {
	if q.Through == 0 {
		q.Through = math.MaxInt64
	}
	q.Limit, q.After.Sub = max(q.Limit, 1), min(q.After.Sub, math.MaxInt32)
	s := &listScan{r: r, rule: rule, q: q, spans: q.Spans}
	if all := rule.keys(); len(s.spans) == 0 {
		s.spans = []Span{{Key: all.Lower, End: all.End()}}
		if q.Match != nil {
			s.spans[0].Seek = func(key []byte) []byte { return key }
		}
	}
	return s
}

func (s *listScan) keys(span Span) keyspace.Range {
	return s.rule.keys().Intersect(keyspace.Of(span.Key, span.End))
}

// run answers the query, and returns the index scan if that has the result.
//
// The lists cost what the spans contain. The index costs what lies between the selected versions,
// which is not known in advance. So both get the same, doubling budget until one has finished: a
// query costs at most a small multiple of the cheaper one. After most keys were deleted or rewritten,
// the index has a long run of replaced versions, and the lists finish a first page alone.
func (s *listScan) run() (*indexScan, error) {
	if s.q.After.Revision > s.q.Through {
		return nil, nil
	}
	if !s.rule.Bucket || s.rule.adopting {
		_, err := s.advance(math.MaxInt64)
		return nil, err
	}
	index := newIndexScan(s)
	lists := int64(max(s.q.Limit/firstLists, firstLists))
	if s.keys(s.spans[0]).Covers(s.rule.keys()) { // then the index is usually the cheaper one
		if done, err := index.advance(lists * rowsPerList); err != nil || done {
			return index, err
		}
	}
	keys := s.rule.Keys + s.rule.Deleted
	mayGiveUp := s.q.First && s.rule.Counts.Versions-keys >= keys/2
	for ; ; lists *= 2 {
		if done, err := s.advance(lists); err != nil || done {
			return nil, err
		}
		found, replaced := index.found, index.replaced
		if done, err := index.advance(lists * rowsPerList); err != nil || done {
			return index, err
		}
		if mayGiveUp && index.found == found && index.replaced > replaced && lists*giveUpShare >= keys {
			_, err := s.advance(math.MaxInt64)
			return nil, err
		}
	}
}

// advance reads up to so many lists.
func (s *listScan) advance(budget int64) (done bool, err error) {
	for len(s.spans) > 0 && budget > 0 && err == nil {
		span := s.spans[0]
		keys := s.keys(span).Intersect(keyspace.Range{Lower: s.from})
		s.from = nil
		budget--
		markers := markerReader{r: s.r, upper: keys.Upper}
		err = s.r.lists(s.rule, keys, true, func(l *list) (bool, error) {
			if s.q.Match != nil && !s.q.Match(l.key) {
				s.from = s.miss(span, l.key)
			} else if err := s.add(l, &markers); err != nil {
				return false, err
			} else if !s.q.NewestOnly {
				budget -= listsPerLookup * l.rows()
			}
			budget--
			if budget <= 0 && s.from == nil {
				s.from = append(bytes.Clone(l.key), 0)
			}
			return s.from == nil, nil
		})
		markers.close()
		if s.from == nil {
			s.spans = s.spans[1:]
		}
		if err == nil && budget%checkEvery == 0 {
			err = s.r.live.Check()
		}
	}
	return len(s.spans) == 0, err
}

// miss notes a key that is not selected, and returns the key to seek to, or nil. A seek costs as
// much as many keys, so it waits until the scan has spent that on keys that it would have skipped.
func (s *listScan) miss(span Span, key []byte) []byte {
	s.misses++
	if span.Seek == nil || s.misses%seekAfter != 0 {
		return nil
	}
	if bytes.Compare(key, s.seekTo) < 0 {
		return s.seekTo
	}
	s.seekTo = span.Seek(key)
	return nil
}

func (s *listScan) add(l *list, markers *markerReader) error {
	switch {
	case s.unbounded && s.q.NewestOnly:
		s.found += min(l.len(), 1)
		return nil
	case s.unbounded || l.len() == 0:
		s.found += l.len()
		return nil
	case s.q.NewestOnly:
		v, err := markers.last(l)
		if err == nil {
			s.offer(v)
		}
		return err
	}
	from, err := s.r.search(l, func(v *Version) bool { return !v.Position().After(s.q.After) })
	for i := from; err == nil && i < l.len(); i++ {
		var v *Version
		if v, err = s.r.at(l, i); err != nil || !s.offer(v) {
			break
		}
	}
	return err
}

// offer counts a selected version, and copies it to the page. It reports false if that has no place for it.
func (s *listScan) offer(v *Version) bool {
	if !v.Position().After(s.q.After) || v.Mod > s.q.Through {
		return false
	}
	s.found++
	if s.top == nil || s.top.beyond(v) {
		return s.top == nil
	}
	kept := *v
	return s.top.Add(s.q.trim(&kept))
}

// trim releases a value that is not needed.
func (q *Query) trim(v *Version) *Version {
	if q.KeysOnly {
		v.Value = nil
	}
	return v
}
