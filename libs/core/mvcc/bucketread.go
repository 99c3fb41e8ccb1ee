package mvcc

import (
	"cmp"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

// bucketPageEntries bounds a page of entries.
const bucketPageEntries = 4096

// bucketReader reads one bucket as of one moment.
type bucketReader struct {
	*storedBucket
	*retained.Reader
	p      *Published
	src    *source
	rule   *retained.Rule
	newest bool // the moment is p's
}

// readBucket calls fn with a reader as of a revision, 0 being the newest.
func (p *Published) readBucket(name string, revision int64, fn func(*bucketReader) error) error {
	p, view, err := p.open()
	if err != nil {
		return err
	}
	defer view.Close()
	b, err := p.bucketReader(view, name)
	if err != nil {
		return err
	}
	if revision == 0 || revision == p.Revision {
		return fn(b)
	}
	if err := readable(revision, p.Revision, p.Compacted); err != nil {
		return err
	}
	// Entries are also removed between revisions. Of all states with this revision, only the
	// last one is certain not to be older than the one that the first page was read from.
	next, err := revisionTS(view, revision+1)
	if err != nil {
		return err
	}
	old, err := p.readAt(next-1, revision)
	if err != nil {
		return err
	}
	defer old.Close()
	if err := b.rewind(p.earlier(old, next-1), revision); err != nil {
		return err
	}
	return fn(b)
}

// bucketReader returns a reader for p's own view.
func (p *Published) bucketReader(view store.View, name string) (*bucketReader, error) {
	stored := p.buckets.live(name)
	if stored == nil {
		return nil, errNoBucket(name)
	}
	rule, err := stored.rule(p.rules)
	src := p.current(view)
	return &bucketReader{storedBucket: stored, Reader: p.retainedReader(src, p.rules), p: p, src: src, rule: rule, newest: true}, err
}

// rewind moves the reader to an earlier state, which has the given revision.
func (b *bucketReader) rewind(src *source, revision int64) error {
	then, err := readBucketRow(src.view, b.Name)
	if err != nil {
		return err
	}
	if then.GetId() != b.Id {
		return api.Errorf(api.KindNotFound, "the bucket %q was created after that revision", b.Name)
	}
	rules, err := retained.ReadRules(src.view)
	if err != nil {
		return err
	}
	b.Reader, b.src, b.newest = b.p.retainedReader(src, rules), src, false
	rule, err := b.storedBucket.rule(rules)
	if err != nil {
		return err
	}
	b.rule = rule.Through(revision)
	return nil
}

// first returns the first version that a query selects, or nil.
func (b *bucketReader) first(q retained.Query) (*retained.Version, error) {
	q.Limit = 1
	versions, _, err := b.Ordered(b.rule, q)
	if err != nil || len(versions) == 0 {
		return nil, err
	}
	return versions[0], nil
}

func (b *bucketReader) entry(v *retained.Version, withValue bool) (e *kvpb.BucketEntry, err error) {
	e = &kvpb.BucketEntry{Event: eventOf(v), ValueBytes: v.Size}
	if withValue && v.Size > 0 {
		if err = b.src.spend(int(v.Size)); err == nil {
			e.Event.Kv.Value, err = b.Value(v)
		}
	}
	return e, err
}

// BucketGet returns the last entry of a key, or the entry of a revision.
func (p *Published) BucketGet(principal string, r *kvpb.BucketGetRequest) (*kvpb.BucketGetResponse, error) {
	resp := &kvpb.BucketGetResponse{}
	err := p.readBucket(r.Bucket, 0, func(b *bucketReader) error {
		resp.Revision = b.p.Revision
		v, err := b.find(principal, r)
		if err == nil && v != nil {
			resp.Entry, err = b.entry(v, true)
		}
		return err
	})
	return resp, err
}

func (b *bucketReader) find(principal string, r *kvpb.BucketGetRequest) (*retained.Version, error) {
	if r.Revision > 0 {
		readable := func(key []byte) bool { return b.p.Judge.Allows(principal, auth.Need{Key: key}) }
		return b.first(retained.Query{Key: r.Key, After: api.End(r.Revision - 1), Through: r.Revision, Match: readable})
	}
	rec, exists, err := b.src.get(r.Key)
	if err != nil || exists {
		return versionOf(r.Key, &rec), err
	}
	marker, err := b.Marker(b.rule, r.Key)
	if err != nil || marker == nil || b.hides(marker) {
		return nil, err
	}
	return marker, nil
}

// BucketEntries returns a page of entries in the order of their positions.
func (p *Published) BucketEntries(r *kvpb.BucketEntriesRequest) (*kvpb.BucketEntriesResponse, error) {
	resp := &kvpb.BucketEntriesResponse{}
	err := p.readBucket(r.Bucket, r.Revision, func(b *bucketReader) error {
		resp.Revision, resp.BucketId = cmp.Or(r.Revision, b.p.Revision), b.Id
		q := b.query(r)
		if q.After.Revision > resp.Revision {
			return nil
		}
		versions, more, err := b.Ordered(b.rule, q)
		if err != nil {
			return err
		}
		if b.selectsAll(r) && (!r.LastOnly || b.rule.Counts.Versions == b.rule.Keys+b.rule.Deleted) && len(versions) > 0 {
			b.oldest.Store(&oldestEntry{asOf: b.p.TS, revision: versions[0].Mod})
		}
		err = b.fill(resp, versions, r)
		if resp.More = more || len(resp.Entries) < len(versions); err != nil || !r.Count {
			return err
		}
		if resp.Count = int64(len(versions)); more {
			resp.Count, err = b.count(r, q)
		}
		return err
	})
	return resp, err
}

func (b *bucketReader) pageBytes(r *kvpb.BucketEntriesRequest) int64 {
	return min(cmp.Or(r.MaxBytes, api.MaxAnswerBytes), int64(b.p.m.limits.answerBytes))
}

func (b *bucketReader) query(r *kvpb.BucketEntriesRequest) retained.Query {
	filters := bucket.NewFilters(r.Bucket, r.Filters)
	q := retained.Query{NewestOnly: r.LastOnly, Match: filters.Match, After: api.Position{Revision: r.After.GetRevision(), Sub: r.After.GetSub()}}
	if q.Key, q.End = filters[0].Key, filters[0].End; len(filters) > 1 {
		q.Key, q.End = filters.Range()
	}
	if oldest := b.beforeOldest(); b.newest && oldest.After(q.After) {
		q.After = oldest
	}
	// Versions are read with their values: do not read many more than a page can hold.
	average := b.rule.Bytes/max(b.rule.Counts.Versions, 1) + 1
	q.Limit = int(min(cmp.Or(r.Limit, bucketPageEntries), bucketPageEntries, 1+2*b.pageBytes(r)/average))
	return q
}

// fill adds versions to a page until it is full. Restored keys of one revision have the same
// position: a page cannot end between them.
func (b *bucketReader) fill(page *kvpb.BucketEntriesResponse, versions []*retained.Version, r *kvpb.BucketEntriesRequest) error {
	left := b.pageBytes(r)
	for i, v := range versions {
		if left -= int64(len(v.Key) + len(v.Author) + len(v.Note) + kvOverheadBytes); !r.KeysOnly {
			left -= v.Size
		}
		if left < 0 && i > 0 && v.Position() != versions[i-1].Position() {
			break
		}
		e, err := b.entry(v, !r.KeysOnly)
		if err != nil {
			return err
		}
		page.Entries = append(page.Entries, e)
	}
	return nil
}

// count counts the versions that a query selects, whatever its limit.
func (b *bucketReader) count(r *kvpb.BucketEntriesRequest, q retained.Query) (int64, error) {
	if b.selectsAll(r) { // the rule's counts have the answer
		q = retained.Query{NewestOnly: q.NewestOnly}
	}
	return b.Count(b.rule, q)
}

// selectsAll reports whether a request is for all keys and revisions, and the rule's counts are complete.
func (b *bucketReader) selectsAll(r *kvpb.BucketEntriesRequest) bool {
	whole := len(r.Filters) == 0 || len(r.Filters) == 1 && string(r.Filters[0]) == b.prefix+">"
	return whole && r.After.GetRevision() == 0 && b.newest && !b.rule.Adopting()
}
