package retention

import (
	"bytes"
	"cmp"
	"math"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// OrderedQuery selects among the versions that a retention rule keeps.
type OrderedQuery struct {
	// Match, if it is not nil, selects keys.
	Match func(key []byte) bool
	// Spans, if there are any, contain all keys that Match selects. They are sorted and disjoint.
	Spans []Span
	// Hides, if it is not nil, excludes versions.
	Hides func(*Version) bool

	After      api.Position // only versions after this position are selected
	Through    int64        // only versions up to this revision are selected; 0 means no bound
	Limit      int          // the size of a page; at least 1
	NewestOnly bool         // only the newest version of each key is selected
	KeysOnly   bool         // the caller needs no values
	First      bool         // this is the first page of a listing, which can afford to read the versions of all keys
	// Full, if it is not nil, may be called with each version in order, and reports whether the page is now full.
	Full func(*Version) bool
}

// Span is a range of keys, given as in requests.
type Span struct {
	Key, End []byte
	// Seek returns a lower bound for the next selected key at or after the given key. It is nil if all keys of the span are
	// selected.
	Seek func(key []byte) []byte
}

const (
	// rowsPerList is about how many rows of the revision index cost as much to read as one key's list of versions.
	rowsPerList = 4
	// A query first gets the budget to read the version lists of firstBudget keys, or of OrderedQuery.Limit/firstBudget keys if that is
	// more.
	firstBudget = 16
	// seekAfter is the number of unselected keys after which a scan considers a seek.
	seekAfter = 32
	// listsPerLookup is about how many keys' version lists can be scanned for the cost of looking up one version.
	listsPerLookup = 4
	// The query for a first page gives up on the revision index once the index has yielded nothing at the cost of scanning
	// 1/giveUpShare of the bucket's keys.
	giveUpShare = 32
)

// OrderedPage is the result of a query.
type OrderedPage struct {
	Versions []*Version
	More     bool
	// Count is what Reader.Count would return, if that became known while the page was found. Otherwise it is 0.
	Count int64
}

// Ordered returns a page of the selected versions in the order of their positions. It exceeds the limit only by
// versions with the same position as the last one.
func (r *Reader) Ordered(rule *Rule, q OrderedQuery) (p OrderedPage, err error) {
	s := r.newScan(rule, q)
	s.top = &topVersions{Limit: s.q.Limit}
	index, err := s.run()
	if index != nil {
		p.Versions, p.More = index.versions, index.more
	} else {
		p.Versions, p.More = s.top.Result()
		if q.NewestOnly { // the scan has then counted every selected version
			p.Count = s.found
		}
	}
	if !p.More {
		p.Count = int64(len(p.Versions))
	}
	return p, err
}

// Count returns the number of versions that a query without a limit selects. For all keys and
// revisions of a bucket it takes constant time.
func (r *Reader) Count(rule *Rule, q OrderedQuery) (n int64, err error) {
	s := r.newScan(rule, q)
	if q.After.Revision > 0 || s.q.Through < rule.Last || !rule.Bucket || rule.adopting || rule.Purging || q.Hides != nil {
		index, err := s.run()
		if index != nil {
			return index.found, err
		}
		return s.found, err
	}
	// The query covers all revisions of a bucket. A scan is needed only for single keys, and for spans in which some keys are not
	// selected.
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

// countAll counts the versions of all revisions in a range of a bucket, without reading its live records.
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
			n += packBits(l.deleted)
		} else {
			n += l.rows()
		}
		return true, nil
	})
	return n, err
}

// listScan answers a query by reading the version list of each key in the query's spans, in key order. It can be paused and
// continued.
type listScan struct {
	r    *Reader
	rule *Rule
	q    OrderedQuery
	// top collects the page. It is nil if the scan only counts.
	top *topVersions
	// unbounded says that all revisions are counted. The numbers in each key's head row then suffice, and no version is read.
	unbounded bool
	// found counts the selected versions that the scan has seen. A scan that builds a page without OrderedQuery.NewestOnly does not see
	// them all.
	found int64

	// spans are the ranges of keys that the scan has not finished. The first of them continues at the key from, or at its
	// beginning if from is nil.
	spans []Span
	from  []byte

	// misses counts the keys that Match has rejected, and seekTo is the last result of Span.Seek. See miss.
	misses int
	seekTo []byte
	// seeks counts the seeks so far. Until it reaches trusted, the scan seeks at the first miss.
	seeks, trusted int
}

// newScan returns a scan that only counts. A query without spans gets one for all keys of the rule.
func (r *Reader) newScan(rule *Rule, q OrderedQuery) *listScan {
	q.Through = cmp.Or(q.Through, math.MaxInt64)
	q.Limit = max(q.Limit, 1)
	q.After.Sub = min(q.After.Sub, math.MaxInt32) // a key of the revision index has only 4 bytes for a sub-revision, and a scan starts at Sub+1
	s := &listScan{r: r, rule: rule, q: q, spans: q.Spans}
	if len(s.spans) == 0 {
		all := rule.keys()
		s.spans = []Span{{Key: all.Lower, End: all.End()}}
		if q.Match != nil { // a span without Seek would say that all its keys are selected
			s.spans[0].Seek = func(key []byte) []byte { return key }
		}
	}
	return s
}

// keys returns the keys of a span that the rule covers.
func (s *listScan) keys(span Span) keyspace.Range {
	return s.rule.keys().Intersect(keyspace.Of(span.Key, span.End))
}

// run answers the query. If the index scan finished first, run returns it. Otherwise run returns nil, and s has the result.
//
// A bucket's retention rule can answer in two ways: by reading the version list of each key, or by reading the revision index.
// The cost of the first grows with the number of keys in the spans. The cost of the second grows with the number of versions
// between the selected ones, which is not known in advance. So the two scans alternate with the same budget, which doubles each
// round, until one has finished. A query thus costs at most a small multiple of the cheaper way.
//
// For example, a bucket has a million keys. For a span of 40 keys, the scan of the keys gets budgets of 16 and then 32 keys, and
// finishes in the second round. For the first 10 versions of all keys, the scan of the index finishes in its first round.
func (s *listScan) run() (*indexScan, error) {
	if s.q.After.Revision > s.q.Through {
		return nil, nil
	}
	if !s.rule.Bucket || s.rule.adopting { // there is no complete index
		_, err := s.advance(math.MaxInt64)
		return nil, err
	}
	index := newIndexScan(s)
	budget := int64(max(s.q.Limit/firstBudget, firstBudget)) // the unit is the cost of reading one key's list
	if s.keys(s.spans[0]).Covers(s.rule.keys()) {            // for all keys of the bucket, the index is usually cheaper, so it is tried first
		done, err := index.advance(budget * rowsPerList)
		if err != nil || done {
			return index, err
		}
	}
	// After most keys were deleted or rewritten, the revision index begins with a long run of replaced versions. The query for a
	// first page may then give up on the index.
	keys := s.rule.Keys + s.rule.Deleted
	mayGiveUp := s.q.First && s.rule.Counts.Versions-keys >= keys/2
	for ; ; budget *= 2 {
		done, err := s.advance(budget)
		if err != nil || done {
			return nil, err
		}
		foundBefore, replacedBefore := index.found, index.replaced
		done, err = index.advance(budget * rowsPerList)
		if err != nil || done {
			return index, err
		}
		onlyReplaced := index.found == foundBefore && index.replaced > replacedBefore
		if mayGiveUp && onlyReplaced && budget*giveUpShare >= keys {
			_, err := s.advance(math.MaxInt64)
			return nil, err
		}
	}
}

// advance continues the scan. budget is about how many keys' version lists it may read. It reports whether all spans are
// finished.
func (s *listScan) advance(budget int64) (done bool, err error) {
	lists := listMerger{r: s.r, rule: s.rule}
	defer lists.close()
	for len(s.spans) > 0 && budget > 0 && err == nil {
		span := s.spans[0]
		keys := s.keys(span).Intersect(keyspace.Range{Lower: s.from})
		s.from = nil
		budget--
		markers := markerReader{r: s.r, upper: keys.Upper}
		lists.fn = func(l *list) (bool, error) {
			if s.q.Match != nil && !s.q.Match(l.key) {
				s.from = s.miss(span, l.key)
			} else {
				if err := s.add(l, &markers); err != nil {
					return false, err
				}
				if !s.q.NewestOnly {
					budget -= listsPerLookup * l.rows()
				}
			}
			budget--
			if budget <= 0 && s.from == nil {
				s.from = append(bytes.Clone(l.key), 0)
			}
			return s.from == nil, nil // a seek or the end of the budget ends this scan of the span
		}
		err = lists.scan(keys, true)
		markers.close()
		if s.from == nil {
			lists.close()
			s.spans = s.spans[1:]
		}
		if err == nil && budget%checkEvery == 0 {
			err = s.r.live.Check()
		}
	}
	return len(s.spans) == 0, err
}

// miss counts a key that the query does not select. It returns the key to which the scan should seek, or nil.
//
// A seek costs as much as passing many keys, so miss waits until the scan has spent that much on keys that the seek
// would have skipped. At the 32nd miss, it only asks where the next selected key can be. If the scan is still before
// that key at the 64th miss, it seeks there.
//
// Keys usually have a regular structure. So each such seek doubles the number of seeks that the scan may make in all without
// waiting. Once it has made them, it waits again. Seeks that were in vain thus cost no more than those before them.
func (s *listScan) miss(span Span, key []byte) []byte {
	if span.Seek == nil {
		return nil
	}
	if s.seeks < s.trusted {
		s.seekTo = span.Seek(key)
		if bytes.Compare(key, s.seekTo) >= 0 {
			return nil
		}
		s.seeks++
		return s.seekTo
	}
	s.misses++
	if s.misses%seekAfter != 0 {
		return nil
	}
	if bytes.Compare(key, s.seekTo) < 0 {
		s.seeks++
		s.trusted = 2 * s.seeks
		return s.seekTo
	}
	s.seekTo = span.Seek(key)
	return nil
}

// add calls offer with the selected versions of one key.
func (s *listScan) add(l *list, markers *markerReader) error {
	switch {
	case s.rule.Hides(l.live):
		return nil
	case s.unbounded && s.q.NewestOnly:
		s.found += min(l.readable(), 1)
		return nil
	case s.unbounded || l.readable() == 0:
		s.found += l.readable()
		return nil
	case s.q.NewestOnly:
		v, err := markers.last(l)
		if err == nil {
			s.offer(v)
		}
		return err
	}
	first, err := s.r.search(l, func(v *Version) bool { return !v.Position().After(s.q.After) })
	if err != nil {
		return err
	}
	for i := first; i < l.readable(); i++ {
		v, err := s.r.versionAt(l, i)
		if err != nil || !s.offer(v) {
			return err
		}
	}
	return nil
}

// offer counts a version if the query selects its position, and adds a copy to the page's candidates. It returns false if the
// position is not selected or is beyond the page.
func (s *listScan) offer(v *Version) bool {
	if s.q.hides(v) {
		return true
	}
	if !v.Position().After(s.q.After) || v.Mod > s.q.Through {
		return false
	}
	s.found++
	if s.top == nil {
		return true
	}
	if s.top.beyond(v) {
		return false
	}
	kept := *v // a markerReader reuses v
	return s.top.Add(s.q.trim(&kept))
}

func (q *OrderedQuery) hides(v *Version) bool { return q.Hides != nil && q.Hides(v) }

// trim removes a version's value if the caller needs none, and returns the version.
func (q *OrderedQuery) trim(v *Version) *Version {
	if q.KeysOnly {
		v.Value = nil
	}
	return v
}
