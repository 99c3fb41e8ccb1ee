package buckets

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// listMax is the maximum number of buckets in one page of List, if the page includes their settings.
	listMax = 128
	// oldestSearchMax bounds the search for a bucket's oldest entry, which has to skip the index rows of overwritten entries. In
	// a bucket with more entries than this, only this many revisions are searched.
	oldestSearchMax = 4096
	// unadoptedMax bounds how many entries are read to complete a bucket's counts while its retention rule has not yet indexed
	// (adopted) all existing keys, for example after a purge.
	unadoptedMax = 4096
)

// Find returns a bucket without its statistics (the field State), or nil. The caller must not change it.
func (all Set) Find(name string) *kvpb.Bucket {
	if b := all.live(name); b != nil {
		return b.Bucket
	}
	return nil
}

// Info returns a bucket with as much of its statistics (kvpb.BucketState) as the principal may see.
func (s *Snapshot) Info(principal, name string) (*kvpb.BucketResponse, error) {
	b, err := s.reader(name)
	if err != nil {
		return nil, err
	}
	described, err := b.describe(principal)
	return &kvpb.BucketResponse{Revision: s.Revision, Bucket: described}, err
}

// List lists the buckets in which the principal may read or write a key.
func (s *Snapshot) List(principal string, r *kvpb.BucketListRequest) (*kvpb.BucketListResponse, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Buckets)), func(name string) bool {
		return s.Buckets[name].deleting() || !s.Judge.Allows(principal, auth.InBucket(name))
	})
	resp := &kvpb.BucketListResponse{Revision: s.Revision, Total: int64(len(names))}
	limit := int64(listMax)
	if r.NamesOnly {
		limit = api.MaxBuckets
	}
	names = names[min(r.Offset, resp.Total):]
	for _, name := range names[:min(cmp.Or(r.Limit, limit), limit, int64(len(names)))] {
		listed := &kvpb.Bucket{Name: name}
		if !r.NamesOnly {
			info, err := s.Info(principal, name)
			if err != nil {
				return nil, err
			}
			listed = info.Bucket
		}
		resp.Buckets = append(resp.Buckets, listed)
	}
	return resp, nil
}

// describe returns the bucket with its statistics. They are hidden if the principal may not read all of the bucket's keys.
func (b *reader) describe(principal string) (*kvpb.Bucket, error) {
	described, state := withoutCursors(b.Bucket), &kvpb.BucketState{}
	described.State = state
	key, end := bucket.Range(b.Name)
	state.Hidden = !b.snapshot.Judge.Allows(principal, auth.Need{Key: key, End: end})
	if state.Hidden {
		return described, nil
	}
	counts, newest, complete, err := b.AsAdopted(b.rule, unadoptedMax)
	if err != nil {
		return nil, err
	}
	state.Entries, state.Keys, state.Bytes = counts.Versions, counts.Keys+counts.Deleted, counts.Bytes
	if b.hidesExpiries() {
		state.Entries -= counts.Expiries.Markers
		state.Keys -= counts.Expiries.Keys
		state.Bytes -= counts.Expiries.Bytes
	}
	state.LastRevision = newest
	state.Adopting = b.rule.Adopting()
	if !complete || state.Entries == 0 {
		return described, nil
	}
	q := retention.OrderedQuery{After: b.before(b.oldest.Load())}
	if counts.Versions > oldestSearchMax {
		q.Through = q.After.Revision + oldestSearchMax
	}
	first, err := b.first(q)
	if err != nil {
		return nil, err
	}
	state.FirstRevision = q.Through + 1
	if first != nil {
		state.FirstRevision, state.FirstNanos = first.Mod, first.Time
	}
	b.oldest.Store(&oldestEntry{asOf: b.snapshot.TS, revision: state.FirstRevision})
	last, err := b.first(retention.OrderedQuery{After: api.End(newest - 1)})
	if last != nil {
		state.LastNanos = last.Time
	}
	return described, err
}

// oldestEntry is a lower bound for the revisions of a bucket's entries in the state at asOf. It also holds for all later states,
// so their reads can skip the deleted index rows before it.
type oldestEntry struct {
	asOf     store.TS
	revision int64
}

// before returns a position that precedes all of the bucket's entries according to the cached lower bound o. It returns the zero
// position if o is nil or newer than the snapshot.
func (b *reader) before(o *oldestEntry) api.Position {
	if o != nil && o.asOf <= b.snapshot.TS {
		return api.End(o.revision - 1)
	}
	return api.Position{}
}
