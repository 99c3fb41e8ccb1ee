package buckets

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A removal is the deletion of a bucket, or a purge that the leader finishes in the background. After its first step it can no
// longer be cancelled, but its keys exist until a step reaches them.
//
// Meanwhile, a request that depends on one of those keys is refused: a write would be lost, and a reader would rely on a key that
// is about to be deleted. The bucket's own requests are not refused; they skip the entries that are about to be removed.
//
// So, to writes and linearizable reads of the current state, a removal appears as a single change at its first revision. Only
// events, serializable reads and reads of earlier revisions show the individual steps.

// stillRemoving is the end of the message of errRemoving, and must never change. isRemoving recognizes the error by this text,
// which decides whether the replicated state remembers the error with a message id. The node rewords the error in its reply.
const stillRemoving = " is still removing keys: try again. If this lasts, a node lacks disk space: add some, or run kvorum defrag --compact"

// errRemoving returns the error for a request that is blocked by a bucket's deletion or purge in progress. The state does not
// remember the error under the request's message id, so a retry can succeed.
func errRemoving(name string) error {
	return api.Errorf(api.KindUnavailable, "a deletion or purge of the bucket %q%s", name, stillRemoving)
}

func isRemoving(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == api.KindUnavailable && strings.HasSuffix(e.Message, stillRemoving)
}

// removal describes the entries that the remaining steps of a deletion or purge will remove.
type removal struct {
	bucket string
	keys   keyspace.Range
	filter bucket.Filter
	before int64 // only entries before this revision are removed; 0 in a deletion, which removes all
}

// removalOf returns the remaining work of a deletion or purge, given the request for its next step.
func removalOf(next *kvpb.BucketPurgeRequest) removal {
	filter, from, end := purgeRange(next)
	return removal{bucket: next.Bucket, keys: keyspace.Of(from, end), filter: filter, before: next.Before}
}

// selects reports whether a remaining step will remove the entry with this key and revision.
func (r removal) selects(key []byte, revision int64) bool {
	inTime := r.before == 0 || revision < r.before
	return inTime && r.keys.Contains(key) && r.filter.Match(key)
}

// Removals lists the deletions and background purges in progress, sorted by bucket. It is immutable: a change creates a new
// slice.
type Removals []removal

// with returns the list as it is after the named bucket has changed to b. b is nil if the bucket no longer exists.
func (all Removals) with(name string, b *storedBucket, rules *retention.Rules) Removals {
	next := slices.DeleteFunc(slices.Clone(all), func(r removal) bool { return r.bucket == name })
	if step := b.removalStep(rules); step != nil {
		next = append(next, removalOf(step))
	}
	slices.SortFunc(next, func(a, b removal) int { return strings.Compare(a.bucket, b.bucket) })
	return next
}

// Check returns an *api.Error if a request needs a key that a deletion or purge in progress is about to remove. It also returns
// that error if it would have to read more than searchMax other keys of the request's ranges to find out.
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

// purgedEntries returns a function that reports whether the purge in b.Purge has yet to remove an entry, or nil if b.Purge is not
// set. Other removals need no such function: a deletion hides the whole bucket, and in a bulk purge the retention rule hides the
// entries.
func purgedEntries(b *kvpb.Bucket) func(*retention.Version) bool {
	if b.Purge == nil {
		return nil
	}
	r := removalOf(b.Purge)
	return func(v *retention.Version) bool {
		adopted := v.Live() && !v.Owned
		return !adopted && r.selects(v.Key, v.Mod)
	}
}

// continues reports whether the purge request r covers everything that the purge in progress has yet to remove.
func continues(r, purge *kvpb.BucketPurgeRequest) bool {
	sameKeys := allKeys(r) || bytes.Equal(r.Filter, purge.Filter)
	sameRevisions := r.Before == 0 || r.Before >= purge.Before
	return sameKeys && sameRevisions && r.Keep == 0 && len(r.To) == 0 && bytes.Compare(r.From, purge.From) <= 0
}
