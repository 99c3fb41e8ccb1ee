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
// for the current state. Only events and earlier revisions show its steps. The bucket's own requests are not refused:
// they pass over the entries that are about to go.

// stillRemoving must never change: isRemoving decides by it what the state remembers. The node rewords the error in its reply.
const stillRemoving = " is still removing keys: try again. If this lasts, a node lacks disk space: add some, or run kvorum defrag --compact"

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
	if step := b.removalStep(rules); step != nil {
		next = append(next, removalOf(step))
	}
	slices.SortFunc(next, func(a, b removal) int { return strings.Compare(a.bucket, b.bucket) })
	return next
}

// Check returns an *api.Error if a request needs a key that is about to be removed, or if its ranges have more
// than searchMax other keys that would have to be read to rule that out.
func (all Removals) Check(s feature.State, needs []auth.Need, searchMax int) error {
	if mutant.Is(mutant.RemovalUnguarded) {
		return nil
	}
	left := searchMax
	for _, r := range all {
		for _, need := range needs {
			keys := r.keys.Intersect(keyspace.Of(need.Key, need.End))
			if len(need.Key) == 0 || keys.Empty() {
				continue
			}
			err := s.Scan(keys.Lower, keys.End(), func(rec feature.Record) (bool, error) {
				if len(need.End) > 0 {
					left--
				}
				if left < 0 || (rec.Owned && r.selects(rec.Key, rec.Mod)) {
					return false, errRemoving(r.bucket)
				}
				return true, nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// purgedEntries returns the test for the entries that a stored purge has yet to remove, or nil without such a purge.
// The other removals need none: a deletion hides the bucket, and the purge of a whole large bucket its entries.
func purgedEntries(b *kvpb.Bucket) func(*retained.Version) bool {
	if b.Purge == nil {
		return nil
	}
	r := removalOf(b.Purge)
	return func(v *retained.Version) bool {
		adopted := v.Live() && !v.Owned
		return !adopted && r.selects(v.Key, v.Mod)
	}
}

// continues reports whether a step removes all that a stored purge would, from that one's cursor on.
func continues(r, purge *kvpb.BucketPurgeRequest) bool {
	sameKeys := allKeys(r) || bytes.Equal(r.Filter, purge.Filter)
	sameRevisions := r.Before == 0 || r.Before >= purge.Before
	return sameKeys && sameRevisions && r.Keep == 0 && len(r.To) == 0 && bytes.Compare(r.From, purge.From) <= 0
}
