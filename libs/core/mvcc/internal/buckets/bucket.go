// Package buckets is the feature of buckets: their commands, reads and backups. libs/api/BUCKETS.md
// specifies them, and package bucket has the rules that need no state.
package buckets

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Feature is the definition of the feature. Buckets are saved inside their retention rules: see Owner.
var Feature = feature.Definition{
	Owns:       func(c *command.Command) bool { return c.BucketRequest() != nil },
	Check:      func(c *command.Command) *api.Error { return bucket.Check(c.BucketRequest()) },
	Replayable: func(c *command.Command) bool { return c.GetBucketWrite() == nil },
	Temporary:  isRemoving,
	Purges:     purgedBy,
}

// Prefix is the first byte of the state keys of buckets. The name follows.
const Prefix = 'b'

// A bucket consists of a row with its kvpb.Bucket, and of a retention rule, which has its
// entries. Both are created and removed by the same command.
type stored struct {
	*kvpb.Bucket // without a state; never changed
	prefix       string
	window       int64 // see duplicateWindow
	// These only save reads some work, and may differ between nodes. oldestLast is the bound for the
	// last entries of keys.
	oldest, oldestLast atomic.Pointer[oldestEntry]
}

// Set has the buckets by name. It is replaced, never changed.
type Set map[string]*stored

func newStored(b *kvpb.Bucket) *stored {
	return &stored{Bucket: b, prefix: api.BucketPrefix(b.Name), window: duplicateWindow(b)}
}

// withoutCursors returns what responses show of a bucket's row.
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
	if found, err := row.Get(view, rowKey(name), nil, &encoded); err != nil || !found {
		return nil, err
	}
	return decode(rowKey(name), encoded)
}

func readAll(view store.View) (Set, error) {
	all, encoded := Set{}, []byte(nil)
	return all, row.Scan(view, []byte{Prefix}, []byte{Prefix + 1}, nil, &encoded, func(key []byte) (bool, error) {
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
func (b *stored) rule(rules *retained.Rules) (*retained.Rule, error) {
	if r := rules.Find(b.prefix, true); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("%w: bucket %q has no retention rule", store.ErrCorrupt, b.Name)
}

// hides reports whether gets and expected revisions ignore a marker.
func (b *stored) hides(marker *retained.Version) bool {
	return marker.Expired && b.hidesExpiries()
}

// hidesExpiries reports whether the markers of expired keys are only for watchers.
func (b *stored) hidesExpiries() bool { return b.Settings.ExpiryMarkerMillis == 0 }

func policy(s *kvpb.BucketSettings) retained.Policy {
	return retained.Policy{
		Versions: s.History, MaxAgeMillis: s.TtlMillis, ExpiredForMillis: s.ExpiryMarkerMillis,
		DeletedForMillis: cmp.Or(s.MarkerMillis, s.TtlMillis, api.DefaultMarkerMillis),
	}
}
