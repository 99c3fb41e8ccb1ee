// Package buckets implements buckets in the state machine: their commands, reads and backups. libs/api/BUCKETS.md specifies them,
// and package bucket has the rules that need no state.
//
// A bucket presents the keys under a prefix as a NATS KeyValue bucket, while the other APIs can use the same keys. It consists of
// a row with its settings, and a retention rule that keeps its history. Its entries are the current versions of its keys, the
// older versions that the rule keeps, and markers, which record deletes, purges and expiries.
//
// A key that was created through a bucket is owned. Any other key under the prefix is adopted: the bucket shows it, but purging
// or deleting the bucket does not delete it. Decision 35 gives the reasons.
//
// # Main types
//
// An Applier applies the commands, on the goroutine that applies the log. It must be deterministic, and behave as earlier
// releases did until the cluster version is raised. It replaces its Set and its Removals instead of changing them, so a Snapshot
// can answer reads on other goroutines without locks.
//
// # Purges and deletions
//
// A bucket can have more keys than one command may delete, so purges and deletions proceed in steps. A removal, which is a
// deletion or a background purge that needs several steps, proceeds as follows:
//
//  1. The first step stores a cursor in the bucket's row (background.go, delete.go). From then on, the removal is certain.
//  2. Each further step deletes a bounded number of keys, and advances the cursor (purge.go, bulk.go). The leader proposes these
//     steps, so a removal finishes even if its client has gone.
//  3. The last step clears the cursor or, for a deletion, removes the row and the rule.
//
// Any other purge stores no cursor, and continues only while its client sends further steps. So does a deletion before cluster
// version 4.
//
// The invariant of a removal is that no write or linearizable read of the current state relies on a key that a later step will
// delete. The bucket's own requests skip the keys that are about to be deleted. Once the cluster has capability.GuardedRemovals,
// requests of the other APIs that need those keys are refused with a retryable error (removal.go). Serializable reads of the
// other APIs can still see the keys.
package buckets

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Feature registers buckets as a feature of the state machine. It has no Backup, because a backup saves each bucket with its
// retention rule: see Owner.
var Feature = feature.Definition{
	Owns:       func(c *command.Command) bool { return c.BucketRequest() != nil },
	Check:      func(c *command.Command) *api.Error { return bucket.Check(c.BucketRequest()) },
	Replayable: func(c *command.Command) bool { return c.GetBucketWrite() == nil },
	Temporary:  isRemoving,
	Purges:     purgedBy,
}

// Prefix is the first byte of the state keys of buckets. The name follows.
const Prefix = 'b'

// storedBucket is a bucket in the state. It consists of a row with its kvpb.Bucket, and a retention rule that holds its entries. The
// same command creates or removes both.
type storedBucket struct {
	*kvpb.Bucket // its field State is nil; it is never modified
	prefix       string
	window       int64 // the time in nanoseconds for which the duplicate_id of a write is remembered
	// oldest caches a lower bound for the revisions of all of the bucket's entries. oldestLast does the same for only the last
	// entry of each key. Both only speed up reads, and may differ between nodes.
	oldest, oldestLast atomic.Pointer[oldestEntry]
}

// Set has the buckets by name. A Set is immutable: a change creates a new one.
type Set map[string]*storedBucket

func newStored(b *kvpb.Bucket) *storedBucket {
	return &storedBucket{Bucket: b, prefix: api.BucketPrefix(b.Name), window: duplicateWindow(b)}
}

// withoutCursors returns a bucket as responses show it: without the progress of a purge or deletion, which is internal.
func withoutCursors(b *kvpb.Bucket) *kvpb.Bucket {
	return &kvpb.Bucket{Name: b.Name, Settings: b.Settings, Id: b.Id, CreatedNanos: b.CreatedNanos}
}

func rowKey(name string) []byte { return append([]byte{Prefix}, name...) }

func decode(key, encoded []byte) (*kvpb.Bucket, error) {
	b := &kvpb.Bucket{}
	if err := proto.Unmarshal(encoded, b); err != nil || b.Name != string(key[1:]) || b.Settings == nil {
		return nil, fmt.Errorf("%w: row of bucket %q", store.ErrCorrupt, key[1:])
	}
	return b, nil
}

// readRow returns a bucket as of a view, or nil.
func readRow(view store.View, name string) (*kvpb.Bucket, error) {
	var encoded []byte
	if found, err := stored.GetRow(view, rowKey(name), nil, &encoded); err != nil || !found {
		return nil, err
	}
	return decode(rowKey(name), encoded)
}

func readAll(view store.View) (Set, error) {
	all, encoded := Set{}, []byte(nil)
	return all, stored.ScanRows(view, []byte{Prefix}, []byte{Prefix + 1}, nil, &encoded, func(key []byte) (bool, error) {
		b, err := decode(key, encoded)
		if err == nil {
			all[b.Name] = newStored(b)
		}
		return true, err
	})
}

func errNoBucket(name string) error {
	return api.Errorf(api.KindNotFound, "the bucket %q does not exist", name)
}

// rule returns the bucket's retention rule.
func (b *storedBucket) rule(rules *retention.Rules) (*retention.Rule, error) {
	if r := rules.Find(b.prefix, true); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("%w: bucket %q has no retention rule", store.ErrCorrupt, b.Name)
}

// hides reports whether a delete marker is invisible to gets. That is so for the marker of an expired key, if the bucket shows
// such markers only to watchers. A write may then expect either the revision 0 or the marker's revision.
func (b *storedBucket) hides(marker *retention.Version) bool {
	return marker.Expired && b.hidesExpiries()
}

// hidesExpiries reports whether the markers of expired keys are only for watchers.
func (b *storedBucket) hidesExpiries() bool { return b.Settings.ExpiryMarkerMillis == 0 }

func policy(s *kvpb.BucketSettings) retention.Policy {
	return retention.Policy{
		Versions: s.History, MaxAgeMillis: s.TtlMillis, ExpiredForMillis: s.ExpiryMarkerMillis,
		DeletedForMillis: cmp.Or(s.MarkerMillis, s.TtlMillis, api.DefaultMarkerMillis),
	}
}
