package mvcc

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// bucketListMax bounds a page of buckets with their settings.
	bucketListMax = 128
	// oldestSearchMax bounds the search for a bucket's oldest entry, which passes the index rows
	// of overwritten ones: a bucket with more entries is searched in only so many revisions.
	oldestSearchMax = 4096
)

// Bucket returns a bucket without its state, or nil. The caller must not change it.
func (p *Published) Bucket(name string) *kvpb.Bucket {
	if b := p.buckets.live(name); b != nil {
		return b.Bucket
	}
	return nil
}

// BucketInfo returns a bucket with as much of its state as the principal may see.
func (p *Published) BucketInfo(principal string, r *kvpb.BucketInfoRequest) (*kvpb.BucketResponse, error) {
	resp := &kvpb.BucketResponse{}
	err := p.readBucket(r.Name, 0, func(b *bucketReader) (err error) {
		resp.Revision = b.p.Revision
		resp.Bucket, err = b.describe(principal)
		return err
	})
	return resp, err
}

// BucketList lists the buckets in which the principal may read or write a key.
func (p *Published) BucketList(principal string, r *kvpb.BucketListRequest) (*kvpb.BucketListResponse, error) {
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.buckets)), func(name string) bool {
		return p.buckets[name].deleting() || !p.Judge.Allows(principal, auth.InBucket(name))
	})
	resp := &kvpb.BucketListResponse{Revision: p.Revision, Total: int64(len(names))}
	limit := int64(bucketListMax)
	if r.NamesOnly {
		limit = api.MaxBuckets
	}
	names = names[min(r.Offset, resp.Total):]
	for _, name := range names[:min(cmp.Or(r.Limit, limit), limit, int64(len(names)))] {
		listed := &kvpb.Bucket{Name: name}
		if !r.NamesOnly {
			b, err := p.bucketReader(view, name)
			if err == nil {
				listed, err = b.describe(principal)
			}
			if err != nil {
				return nil, err
			}
		}
		resp.Buckets = append(resp.Buckets, listed)
	}
	return resp, nil
}

// describe returns the bucket with its state.
func (b *bucketReader) describe(principal string) (*kvpb.Bucket, error) {
	state := &kvpb.BucketState{}
	described := &kvpb.Bucket{Name: b.Name, Settings: b.Settings, Id: b.Id, CreatedNanos: b.CreatedNanos, State: state}
	key, end := bucket.Range(b.Name)
	if state.Hidden = !b.p.Judge.Allows(principal, auth.Need{Key: key, End: end}); state.Hidden {
		return described, nil
	}
	counts := b.rule.Counts
	state.Entries, state.Keys, state.Bytes = counts.Versions, counts.Keys+counts.Deleted, counts.Bytes
	state.LastRevision = b.rule.Last
	if state.Adopting = b.rule.Adopting(); state.Adopting || state.Entries == 0 {
		return described, nil
	}
	q := retained.Query{After: b.beforeOldest()}
	if state.Entries > oldestSearchMax {
		q.Through = q.After.Revision + oldestSearchMax
	}
	first, err := b.first(q)
	if err != nil {
		return nil, err
	}
	if state.FirstRevision = q.Through + 1; first != nil {
		state.FirstRevision, state.FirstNanos = first.Mod, first.Time
	}
	b.oldest.Store(&oldestEntry{asOf: b.p.TS, revision: state.FirstRevision})
	last, err := b.first(retained.Query{After: api.End(b.rule.Last - 1)})
	if last != nil {
		state.LastNanos = last.Time
	}
	return described, err
}

// oldestEntry is a lower bound for the revisions of a bucket's entries in one state. It holds
// for all later states, whose reads can skip the deleted index rows before it.
type oldestEntry struct {
	asOf     store.TS
	revision int64
}

// beforeOldest returns a position before all entries of the newest state.
func (b *bucketReader) beforeOldest() api.Position {
	if o := b.oldest.Load(); o != nil && o.asOf <= b.p.TS {
		return api.End(o.revision - 1)
	}
	return api.Position{}
}
