package buckets

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// A removal is a deletion, or a purge that the leader finishes. It is certain from its first step on, but its keys
// exist until a step reaches them. A request that depends on such a key is refused meanwhile: a write would be lost, and
// a reader would rely on a key that is about to go. So a removal is one change at its first revision to all requests
// for the current state. Only events and earlier revisions show its steps.

const stillRemoving = " is still removing keys: try again"

// errRemoving is not remembered with a message id, so that a retry can succeed.
func errRemoving(name string) error {
	return api.Errorf(api.KindUnavailable, "a deletion or purge of the bucket %q%s", name, stillRemoving)
}

func isRemoving(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == api.KindUnavailable && strings.HasSuffix(e.Message, stillRemoving)
}

// removal is what the remaining steps select.
type removal struct {
	bucket string
	keys   keyspace.Range
	filter bucket.Filter
	before int64 // 0 in a deletion
}

// removalOf converts the request for the next step.
func removalOf(next *kvpb.BucketPurgeRequest) removal {
	filter, from, end := purgeRange(next)
	return removal{bucket: next.Bucket, keys: keyspace.Of(from, end), filter: filter, before: next.Before}
}

func (r removal) overlaps(key, end []byte) bool {
	return !r.keys.Intersect(keyspace.Of(key, end)).Empty()
}

// selects reports whether the removal has yet to reach an entry.
func (r removal) selects(key []byte, revision int64) bool {
	inTime := r.before == 0 || revision < r.before
	return inTime && r.keys.Contains(key) && r.filter.Match(key)
}

// Removals are those in progress, by bucket. The slice is replaced, never changed.
type Removals []removal

// with returns the removals after a change of a bucket. b is nil if it is gone.
func (all Removals) with(name string, b *stored, rules *retained.Rules) Removals {
	next := slices.DeleteFunc(slices.Clone(all), func(r removal) bool { return r.bucket == name })
	if b.deleting() {
		next = append(next, removalOf(&kvpb.BucketPurgeRequest{Bucket: name, From: b.DeletingFrom}))
	} else if step := b.purgeStep(rules); step != nil {
		next = append(next, removalOf(step))
	}
	slices.SortFunc(next, func(a, b removal) int { return strings.Compare(a.bucket, b.bucket) })
	return next
}

// Check returns an *api.Error if a request needs a key that is about to be removed, or a range that may have one.
func (all Removals) Check(s feature.State, needs []auth.Need) error {
	if mutant.Is(mutant.RemovalUnguarded) {
		return nil
	}
	for _, r := range all {
		for _, need := range needs {
			if len(need.Key) == 0 || !r.overlaps(need.Key, need.End) {
				continue
			}
			if len(need.End) > 0 {
				return errRemoving(r.bucket)
			}
			rec, found, err := s.Record(need.Key)
			if err != nil {
				return err
			}
			if found && rec.Owned && r.selects(need.Key, rec.Mod) {
				return errRemoving(r.bucket)
			}
		}
	}
	return nil
}

// checkEntry is Check for a bucket's own requests, and the entry that one has found. The other removals do not need
// it: a deletion hides the bucket, and the purge of a whole large bucket its entries.
func (b *stored) checkEntry(key []byte, revision int64) error {
	if b.Purge != nil && revision > 0 && removalOf(b.Purge).selects(key, revision) {
		return errRemoving(b.Name)
	}
	return nil
}

// checkFilters is checkEntry for a listing.
func (b *stored) checkFilters(patterns [][]byte) error {
	if b.Purge == nil {
		return nil
	}
	r := removalOf(b.Purge)
	if slices.ContainsFunc(bucket.NewFilters(b.Name, patterns), func(f bucket.Filter) bool { return r.overlaps(f.Key, f.End) }) {
		return errRemoving(b.Name)
	}
	return nil
}

// continues reports whether a step removes all that a stored purge would, from that one's cursor on.
func continues(r, purge *kvpb.BucketPurgeRequest) bool {
	sameKeys := allKeys(r) || bytes.Equal(r.Filter, purge.Filter)
	sameRevisions := r.Before == 0 || r.Before >= purge.Before
	return sameKeys && sameRevisions && r.Keep == 0 && len(r.To) == 0 && bytes.Compare(r.From, purge.From) <= 0
}
