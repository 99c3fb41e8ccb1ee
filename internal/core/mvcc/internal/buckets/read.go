package buckets

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pageEntries is the maximum number of a bucket's entries in one page.
const pageEntries = 4096

// State is what a read needs of the state machine.
type State interface {
	feature.State
	// LastAt opens the last state that had the given earlier revision. The caller closes its view.
	LastAt(revision int64) (State, error)
	// SkipOwned returns a reader of the same state whose scans may skip a key if a bucket owns it and its last write is at or
	// before the revision through.
	SkipOwned(through int64) feature.State
}

// Snapshot answers reads of the buckets of one state.
type Snapshot struct {
	State       State
	TS          store.TS
	Revision    int64
	Buckets     Set
	Rules       *retention.Rules
	Judge       *auth.View
	AnswerBytes int // the size limit for a page of entries
}

// reader reads one bucket in one state.
type reader struct {
	*storedBucket
	*retention.Reader
	snapshot *Snapshot
	rule     *retention.Rule
	newest   bool                          // the reader reads the snapshot's state, and not an earlier state
	purged   func(*retention.Version) bool // reports whether a purge in progress has yet to remove an entry; may be nil
}

func (s *Snapshot) reader(name string) (*reader, error) {
	b := s.Buckets.live(name)
	if b == nil {
		return nil, errNoBucket(name)
	}
	rule, err := b.rule(s.Rules)
	if err != nil {
		return nil, err
	}
	return &reader{storedBucket: b, Reader: readerOf(s.State, s.Rules, rule), snapshot: s, rule: rule, newest: true, purged: purgedEntries(b.Bucket)}, nil
}

// readerOf returns a reader for a bucket's retention rule. The reader skips the keys that a purge in progress hides, without
// reading their values.
func readerOf(state State, rules *retention.Rules, rule *retention.Rule) *retention.Reader {
	if rule.Purging && rule.Adopting() { // only until the rule has indexed all keys; afterwards, hidden keys must count toward a scan's budget
		return retention.ReaderOf(state.SkipOwned(rule.Since.Revision), rules)
	}
	return retention.ReaderOf(state, rules)
}

// rewind moves the reader to an earlier state, which has the given revision.
func (b *reader) rewind(state State, revision int64) error {
	then, err := readRow(state.View(), b.Name)
	if err != nil {
		return err
	}
	if then.GetId() != b.Id {
		return api.Errorf(api.KindNotFound, "the bucket %q was created after that revision", b.Name)
	}
	rules, err := retention.ReadRules(state.View())
	if err != nil {
		return err
	}
	rule, err := b.storedBucket.rule(rules)
	if err != nil {
		return err
	}
	b.Reader, b.rule, b.newest = readerOf(state, rules, rule), rule.Through(revision), false
	b.purged = purgedEntries(then)
	return nil
}

// first returns the first version that a query selects, or nil.
func (b *reader) first(q retention.OrderedQuery) (*retention.Version, error) {
	q.Limit = 1
	p, err := b.Ordered(b.rule, q)
	if err != nil || len(p.Versions) == 0 {
		return nil, err
	}
	return p.Versions[0], nil
}

// entryMessages is the memory of one entry's messages. A page allocates that of all its entries at once.
type entryMessages struct {
	entry kvpb.BucketEntry
	event kvpb.Event
	kv    kvpb.KeyValue
}

// entry converts a version to an entry in the unused memory m. The entry shares the version's key and value, which never change.
func (b *reader) entry(m *entryMessages, v *retention.Version, withValue bool) (e *kvpb.BucketEntry, err error) {
	e = &m.entry
	e.Event, e.ValueBytes, m.event.Kv = &m.event, v.Size, &m.kv
	retention.FillEvent(e.Event, v)
	if !withValue || v.Size == 0 {
		return e, nil
	}
	m.kv.Value = v.Value
	if err = b.snapshot.State.Spend(int(v.Size)); err == nil && len(v.Value) == 0 {
		m.kv.Value, err = b.Value(v)
	}
	return e, err
}

// Get returns the last entry of a key, or the entry of a revision.
func (s *Snapshot) Get(principal string, r *kvpb.BucketGetRequest) (*kvpb.BucketGetResponse, error) {
	b, err := s.reader(r.Bucket)
	if err != nil {
		return nil, err
	}
	resp := &kvpb.BucketGetResponse{Revision: s.Revision}
	v, err := b.find(principal, r)
	if err != nil || v == nil || (b.purged != nil && b.purged(v)) {
		return resp, err
	}
	resp.Entry, err = b.entry(new(entryMessages), v, true)
	return resp, err
}

func (b *reader) find(principal string, r *kvpb.BucketGetRequest) (*retention.Version, error) {
	if r.Revision > 0 {
		q := retention.OrderedQuery{After: api.End(r.Revision - 1), Through: r.Revision, Match: func(key []byte) bool {
			return (len(r.Key) == 0 || bytes.Equal(key, r.Key)) && b.snapshot.Judge.Allows(principal, auth.Need{Key: key})
		}}
		if len(r.Key) > 0 {
			q.Spans = []retention.Span{{Key: r.Key}}
		}
		return b.first(q)
	}
	if v, err := retention.LiveVersion(b.snapshot.State, r.Key); err != nil || (v != nil && !b.rule.Hides(v)) {
		return v, err
	}
	marker, err := b.Marker(b.rule, r.Key)
	if err != nil || marker == nil || b.hides(marker) {
		return nil, err
	}
	return marker, nil
}

// Entries returns a page of entries in the order of their positions.
func (s *Snapshot) Entries(r *kvpb.BucketEntriesRequest) (*kvpb.BucketEntriesResponse, error) {
	b, err := s.reader(r.Bucket)
	if err != nil {
		return nil, err
	}
	resp := &kvpb.BucketEntriesResponse{Revision: cmp.Or(r.Revision, s.Revision), BucketId: b.Id}
	if resp.Revision != s.Revision {
		// Entries can be removed without a new revision, so several states may have this revision. Only the last of them is
		// certain to be no older than the state from which the first page was read.
		old, err := s.State.LastAt(r.Revision)
		if err != nil {
			return nil, err
		}
		defer old.View().Close()
		if err := b.rewind(old, r.Revision); err != nil {
			return nil, err
		}
	}
	return resp, b.page(resp, r)
}

func (b *reader) page(resp *kvpb.BucketEntriesResponse, r *kvpb.BucketEntriesRequest) error {
	q := b.query(r)
	if q.After.Revision > resp.Revision {
		return nil
	}
	p, err := b.Ordered(b.rule, q)
	if err != nil {
		return err
	}
	versions := p.Versions
	if b.selectsAll(r) && len(versions) > 0 {
		bound := &b.oldest
		if r.LastOnly && b.rule.Counts.Versions != b.rule.Keys+b.rule.Deleted {
			bound = &b.oldestLast
		}
		bound.Store(&oldestEntry{asOf: b.snapshot.TS, revision: versions[0].Mod})
	}
	err = b.fill(resp, versions, r)
	resp.More = p.More || len(resp.Entries) < len(versions)
	if err != nil || !r.Count {
		return err
	}
	resp.Count = p.Count
	if p.More && p.Count == 0 {
		resp.Count, err = b.count(r, q)
	}
	return err
}

func (b *reader) pageBytes(r *kvpb.BucketEntriesRequest) int64 {
	return min(cmp.Or(r.MaxBytes, api.MaxAnswerBytes), int64(b.snapshot.AnswerBytes))
}

func (b *reader) query(r *kvpb.BucketEntriesRequest) retention.OrderedQuery {
	filters := bucket.NewFilters(r.Bucket, r.Filters)
	left := b.pageBytes(r)
	q := retention.OrderedQuery{
		NewestOnly: r.LastOnly, KeysOnly: r.KeysOnly, Match: filters.Match, After: api.Position{Revision: r.After.GetRevision(), Sub: r.After.GetSub()},
		Limit: int(min(cmp.Or(r.Limit, pageEntries), pageEntries)),
		First: r.After.GetRevision() == 0,
		Hides: b.purged,
		Full: func(v *retention.Version) bool {
			left -= entryBytes(v, r)
			return left <= 0
		},
	}
	for _, s := range filters.Spans() {
		span := retention.Span{Key: s.Key, End: s.End}
		if !s.Whole {
			span.Seek = s.Seek
		}
		q.Spans = append(q.Spans, span)
	}
	if oldest := b.before(b.oldest.Load()); b.newest && oldest.After(q.After) {
		q.After = oldest
	}
	if oldest := b.before(b.oldestLast.Load()); r.LastOnly && b.newest && oldest.After(q.After) {
		q.After = oldest
	}
	// Versions are read with their values: do not read many more than a page can hold.
	average := int64(feature.KeyOverheadBytes)
	if !r.KeysOnly {
		average += b.rule.Bytes / max(b.rule.Counts.Versions, 1)
	}
	q.Limit = int(min(int64(q.Limit), 1+2*b.pageBytes(r)/average))
	return q
}

// entryBytes returns how much a version counts toward the size of a page.
func entryBytes(v *retention.Version, r *kvpb.BucketEntriesRequest) int64 {
	size := int64(len(v.Key) + len(v.Author) + len(v.Note) + feature.KeyOverheadBytes)
	if r.KeysOnly {
		return size
	}
	return size + v.Size
}

// fill adds versions to a page until it is full. Keys of one revision that were restored from a backup can have the same
// position, and a page must not end between such keys.
func (b *reader) fill(page *kvpb.BucketEntriesResponse, versions []*retention.Version, r *kvpb.BucketEntriesRequest) error {
	left := b.pageBytes(r)
	messages := make([]entryMessages, len(versions))
	page.Entries = slices.Grow(page.Entries, len(versions))
	for i, v := range versions {
		left -= entryBytes(v, r)
		if left < 0 && i > 0 && v.Position() != versions[i-1].Position() {
			break
		}
		e, err := b.entry(&messages[i], v, !r.KeysOnly)
		if err != nil {
			return err
		}
		page.Entries = append(page.Entries, e)
	}
	return nil
}

// count counts the versions that a query selects, whatever its limit.
func (b *reader) count(r *kvpb.BucketEntriesRequest, q retention.OrderedQuery) (int64, error) {
	if r.After.GetRevision() == 0 { // drop the cached lower bound: an unbounded count need not read any version
		q.After = api.Position{}
	}
	return b.Count(b.rule, q)
}

// selectsAll reports whether a request is for all keys and revisions of the newest state, and the counts of the bucket's
// retention rule are complete.
func (b *reader) selectsAll(r *kvpb.BucketEntriesRequest) bool {
	whole := len(r.Filters) == 0 || (len(r.Filters) == 1 && string(r.Filters[0]) == b.prefix+">")
	return whole && r.After.GetRevision() == 0 && b.newest && !b.rule.Adopting() && b.purged == nil
}
