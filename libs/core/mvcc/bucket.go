package mvcc

import (
	"cmp"
	"fmt"
	"maps"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// A bucket consists of a row with its kvpb.Bucket, and of a retention rule, which has its
// entries. Both are created and removed by the same command.
type storedBucket struct {
	*kvpb.Bucket // without a state; never changed
	prefix       string
	// oldest only saves reads some work, and may differ between nodes.
	oldest atomic.Pointer[oldestEntry]
}

// buckets are the buckets by name. The map is replaced, never changed.
type buckets map[string]*storedBucket

func newStoredBucket(b *kvpb.Bucket) *storedBucket {
	return &storedBucket{Bucket: b, prefix: api.BucketPrefix(b.Name)}
}

func bucketKey(name string) []byte { return append([]byte{prefixBucket}, name...) }

func decodeBucket(key, encoded []byte) (*kvpb.Bucket, error) {
	b := &kvpb.Bucket{}
	if err := proto.Unmarshal(encoded, b); err != nil || b.Name != string(key[1:]) || b.Settings == nil {
		return nil, fmt.Errorf("%w: row of bucket %q", store.ErrCorrupt, key[1:])
	}
	return b, nil
}

// readBucketRow returns a bucket as of a view, or nil.
func readBucketRow(view store.View, name string) (*kvpb.Bucket, error) {
	var encoded []byte
	if found, err := (&rows{view: view}).get(bucketKey(name), nil, &encoded); err != nil || !found {
		return nil, err
	}
	return decodeBucket(bucketKey(name), encoded)
}

func readBuckets(view store.View) (buckets, error) {
	all, encoded := buckets{}, []byte(nil)
	return all, scanRows(view, []byte{prefixBucket}, []byte{prefixBucket + 1}, nil, &encoded, func(key []byte) (bool, error) {
		b, err := decodeBucket(key, encoded)
		if err == nil {
			all[b.Name] = newStoredBucket(b)
		}
		return true, err
	})
}

func errNoBucket(name string) error {
	return api.Errorf(api.KindNotFound, "the bucket %q does not exist", name)
}

// rule returns the bucket's retention rule.
func (b *storedBucket) rule(rules *retained.Rules) (*retained.Rule, error) {
	if r := rules.Find(b.prefix, true); r != nil {
		return r, nil
	}
	return nil, fmt.Errorf("%w: bucket %q has no retention rule", store.ErrCorrupt, b.Name)
}

// hides reports whether gets and expected revisions ignore a marker.
func (b *storedBucket) hides(marker *retained.Version) bool {
	return marker.Expired && b.Settings.ExpiryMarkerMillis == 0
}

func bucketPolicy(s *kvpb.BucketSettings) retained.Policy {
	return retained.Policy{
		Versions: s.History, MaxAgeMillis: s.TtlMillis, ExpiredForMillis: s.ExpiryMarkerMillis,
		DeletedForMillis: cmp.Or(s.MarkerMillis, s.TtlMillis, api.DefaultMarkerMillis),
	}
}

// runBucket runs a command about buckets.
func (b *batch) runBucket(c *command.Command) (proto.Message, error) {
	if err := roster.Require(b.roster, roster.Version3, "a bucket"); err != nil {
		return nil, err
	}
	b.effect = nil
	switch op := c.Op.(type) {
	case *command.Command_BucketWrite:
		return b.writeEntry(op.BucketWrite)
	case *command.Command_BucketSet:
		return b.setBucket(op.BucketSet)
	case *command.Command_BucketPurge:
		return b.purgeBucket(op.BucketPurge)
	case *command.Command_BucketDelete:
		return b.deleteBucket(op.BucketDelete)
	}
	return nil, errNoCommand
}

// setBucket creates or updates a bucket.
func (b *batch) setBucket(r *kvpb.BucketSetRequest) (*kvpb.BucketResponse, error) {
	next := &kvpb.Bucket{Name: r.Name, Settings: &kvpb.BucketSettings{}, Id: cmp.Or(b.bucketID, uint64(b.src.ts)), CreatedNanos: b.stamp.time}
	proto.Merge(next.Settings, r.Settings)
	next.Settings.History = max(next.Settings.History, 1)
	switch old := b.buckets[r.Name]; {
	case (old == nil || old.deleting()) && r.Update:
		return nil, errNoBucket(r.Name)
	case old.deleting():
		return nil, errBucketBeingDeleted
	case old == nil && len(b.buckets) >= api.MaxBuckets:
		return nil, api.Errorf(api.KindTooLarge, "there are %d buckets already: delete one first", len(b.buckets))
	case old == nil:
	case proto.Equal(old.Settings, next.Settings):
		return &kvpb.BucketResponse{Revision: b.meta.revision, Bucket: old.Bucket}, nil
	case !r.Update:
		return nil, api.Errorf(api.KindBucketExists, "the bucket %q exists with other settings", r.Name)
	default:
		if err := b.checkTTLChange(old, next.Settings); err != nil {
			return nil, err
		}
		next.Id, next.CreatedNanos = old.Id, old.CreatedNanos
	}
	b.effect = &command.Command{Op: &command.Command_BucketSet{BucketSet: r}}
	if err := b.setRule(api.BucketPrefix(r.Name), true, bucketPolicy(next.Settings)); err != nil {
		return nil, err
	}
	return &kvpb.BucketResponse{Revision: b.meta.revision, Bucket: next}, b.storeBucket(next)
}

// checkTTLChange refuses a new time to live that existing keys would not follow.
func (b *batch) checkTTLChange(old *storedBucket, next *kvpb.BucketSettings) error {
	if next.TtlMillis == old.Settings.TtlMillis || b.repeating {
		return nil
	}
	rule, err := old.rule(b.rules)
	if err == nil && (rule.Keys > 0 || rule.Adopting()) {
		return api.Errorf(api.KindBadRequest, "the time to live of the bucket %q cannot change while it has keys", old.Name)
	}
	return err
}

// storeBucket writes a bucket's row. The command must not fail afterwards.
func (b *batch) storeBucket(next *kvpb.Bucket) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(next)
	if err != nil {
		return err
	}
	b.muts = append(b.muts, b.row(bucketKey(next.Name), encoded))
	b.m.digest.bucket(next.Name, encoded)
	b.buckets = maps.Clone(b.buckets)
	b.buckets[next.Name] = newStoredBucket(next)
	return nil
}

// removeBucket deletes a bucket's row and rule. The command must not fail afterwards.
func (b *batch) removeBucket(old *storedBucket) error {
	b.muts = append(b.muts, deletion(bucketKey(old.Name), b.src.ts))
	b.m.digest.bucket(old.Name, nil)
	b.buckets = maps.Clone(b.buckets)
	delete(b.buckets, old.Name)
	return b.setRule(old.prefix, true, retained.Policy{})
}

func (d *digest) bucket(name string, encoded []byte) {
	d.buf = append(d.buf, 'B')
	d.text(name)
	d.bytes(encoded)
}
