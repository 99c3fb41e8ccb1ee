package buckets

import (
	"bytes"
	"cmp"
	"math"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A change of a bucket's time to live rewrites the records of its keys in one step, within these limits.
const (
	ttlChangeKeysMax  = api.MaxDeleteKeys
	ttlChangeBytesMax = 64 << 20
)

// TTL is the new time to live of a key, 0 for none.
type TTL struct {
	Key    []byte
	Millis int64
}

// changeTTL applies a bucket's new time to live to its keys. The command must not fail afterwards.
func (a *Applier) changeTTL(in *storedBucket, millis int64) error {
	old, replayed := in.Settings.TtlMillis, a.store.Command().Replayed
	if millis == old {
		return nil
	}
	if !replayed && !capability.BucketTTLChanges.At(a.version()) {
		rule, err := in.rule(a.rules.Rules())
		if err == nil && (rule.Keys > 0 || rule.Adopting()) {
			return api.Errorf(api.KindBadRequest, "the time to live of the bucket %q cannot change while it has keys", in.Name)
		}
		return err
	}
	var changes []TTL
	keys, size := 0, 0
	from, end := bucket.Range(in.Name)
	err := a.store.Scan(from, end, func(key []byte, k Key) (bool, error) {
		rec, err := k.Record()
		if next := followingTTL(rec, old, millis); rec.Owned && rec.Lease == 0 && next != rec.TTLMillis {
			changes, size = append(changes, TTL{bytes.Clone(key), next}), size+len(key)+rec.ValueBytes
		}
		keys++
		if err == nil && !replayed && (keys > ttlChangeKeysMax || size > ttlChangeBytesMax) {
			err = api.Errorf(api.KindTooLarge, "the bucket %q has more than %d keys or %d MiB: copy it to a bucket with the new time to live",
				in.Name, ttlChangeKeysMax, ttlChangeBytesMax>>20)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	return a.store.SetTTLs(changes)
}

// TTLChanged reports whether a bucket that overlaps a range of keys may have changed its time to live after the timestamp since.
// The store must still have its state as of since.
func TTLChanged(view store.View, keys keyspace.Range, since store.TS) (bool, error) {
	scanner, ok := view.(store.VersionScanner)
	if !ok {
		return true, nil
	}
	it := scanner.ScanVersions([]byte{Prefix}, []byte{Prefix + 1}, math.MaxUint64)
	defer it.Close()
	var later *kvpb.Bucket // the previous version of the scan, if that was written after since
	for it.Next() {
		ts, deleted := it.Version()
		name := string(it.Key()[1:])
		replaced := later.GetName() == name
		if deleted || (ts <= since && !replaced) || keys.Intersect(keyspace.Of(bucket.Range(name))).Empty() {
			later = nil
			continue
		}
		b, err := bucketAt(it)
		if err != nil {
			return false, err
		}
		if replaced && b.Settings.TtlMillis != later.Settings.TtlMillis {
			return true, nil
		}
		if later = b; ts <= since {
			later = nil
		}
	}
	return false, it.Err()
}

// bucketAt decodes the row at an iterator.
func bucketAt(it store.Iterator) (*kvpb.Bucket, error) {
	var encoded []byte
	value := it.Value()
	if err := cmp.Or(it.Err(), stored.DecodeRow(it.Key(), value, nil, &encoded)); err != nil {
		return nil, err
	}
	return decode(it.Key(), encoded)
}

// TTL implements feature.Owner.
func (a *Applier) TTL(key []byte, askedMillis int64) int64 {
	ofBucket := a.buckets.Find(string(api.BucketOf(key))).Settings.TtlMillis
	return cappedTTL(cmp.Or(askedMillis, ofBucket), ofBucket)
}

// followingTTL returns the time to live of a key after its bucket's time to live has changed from old to next.
func followingTTL(key Record, old, next int64) int64 {
	switch {
	case key.OwnTTLMillis != 0:
		return cappedTTL(key.OwnTTLMillis, next)
	case key.TTLMillis == old:
		return next
	case key.TTLMillis == 0:
		return 0
	}
	return cappedTTL(key.TTLMillis, next) // the key was put through another API, or before capability.OwnTTL
}

// cappedTTL returns an entry's own time to live, limited to the bucket's time to live, ofBucket. In ofBucket and in the result, 0
// means no expiry.
func cappedTTL(own, ofBucket int64) int64 {
	if own == bucket.NoExpiry {
		return 0
	}
	return min(own, cmp.Or(ofBucket, own))
}
