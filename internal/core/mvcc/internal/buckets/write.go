package buckets

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// writeEntry adds an entry to a bucket: a put, or the marker of a delete or purge.
func (a *Applier) writeEntry(r *kvpb.BucketWriteRequest) (*kvpb.BucketWriteResponse, error) {
	in := a.buckets.live(string(api.BucketOf(r.Key)))
	if in == nil {
		return nil, errNoBucket(string(api.BucketOf(r.Key)))
	}
	ttl, err := in.admit(r)
	if err == nil && r.ExpectedRevision != nil {
		err = a.expectEntry(in, r.Key, *r.ExpectedRevision)
	}
	if err != nil {
		return nil, err
	}
	if r.Operation == kvpb.BucketWriteRequest_PUT {
		var own int64
		if a.has(capability.OwnTTL) {
			own = r.TtlMillis
		}
		err = a.store.Put(&kvpb.PutRequest{Key: r.Key, Value: r.Value, TtlMillis: ttl}, own)
	} else {
		a.rules.Marking = retention.Marking{TTLMillis: ttl}
		err = a.store.Delete(r.Key, r.Operation == kvpb.BucketWriteRequest_PURGE)
	}
	return &kvpb.BucketWriteResponse{Revision: a.store.Command().CurrentRevision()}, err
}

// admit checks a write against the bucket's settings, and returns the time to live of its entry. For a marker, 0 means that the
// retention rule decides.
func (b *storedBucket) admit(r *kvpb.BucketWriteRequest) (ttlMillis int64, err error) {
	s := b.Settings
	switch {
	case s.MaxValueBytes > 0 && r.HeaderBytes > s.MaxValueBytes-int64(len(r.Value)):
		return 0, api.Errorf(api.KindTooLarge, "the value and its headers exceed the %d bytes that the bucket %q allows", s.MaxValueBytes, b.Name)
	case r.TtlMillis == 0 && r.Operation == kvpb.BucketWriteRequest_PUT:
		return s.TtlMillis, nil
	case r.TtlMillis == 0:
		return 0, nil
	case !s.AllowTtl:
		return 0, api.Errorf(api.KindBadRequest, "the bucket %q does not allow a time to live per key", b.Name)
	}
	return cappedTTL(r.TtlMillis, s.TtlMillis), nil
}

// expectEntry fails unless the last entry of a key has the given revision.
func (a *Applier) expectEntry(in *storedBucket, key []byte, want int64) error {
	last, err := a.store.ModRevision(key)
	if err != nil {
		return err
	}
	if last == 0 || in.hiding() {
		rule, err := in.rule(a.rules.Rules())
		if err != nil {
			return err
		}
		if hidden, err := a.rules.Writer().HidesKey(rule, key); err != nil {
			return err
		} else if hidden {
			last = 0
		}
		marker, err := a.rules.Writer().Marker(rule, key)
		if err != nil {
			return err
		}
		// The marker of an expired key may be visible only to watchers. A watcher has then seen the marker's revision, whereas a
		// get has found nothing. So accept both that revision and 0.
		if marker != nil && (!in.hides(marker) || marker.Mod == want) {
			last = marker.Mod
		}
	}
	if in.Purge != nil && removalOf(in.Purge).selects(key, last) {
		rec, live, err := a.store.Read().Record(key)
		if err != nil {
			return err
		}
		if !live || rec.Owned {
			last = 0
		}
	}
	if last == want {
		return nil
	}
	e := api.Errorf(api.KindCompareFailed, "the last entry of key %q has revision %d, not %d", key, last, want)
	e.ModRevision = last
	return e
}
