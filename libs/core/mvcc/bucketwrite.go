package mvcc

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// writeEntry adds a put or a marker to a bucket.
func (b *batch) writeEntry(r *kvpb.BucketWriteRequest) (*kvpb.BucketWriteResponse, error) {
	in := b.buckets.live(string(api.BucketOf(r.Key)))
	if in == nil {
		return nil, errNoBucket(string(api.BucketOf(r.Key)))
	}
	ttl, err := in.admit(r)
	if err == nil && r.ExpectedRevision != nil {
		err = b.expectEntry(in, r.Key, *r.ExpectedRevision)
	}
	if err != nil {
		return nil, err
	}
	if r.Operation == kvpb.BucketWriteRequest_PUT {
		_, err = b.putOwned(&kvpb.PutRequest{Key: r.Key, Value: r.Value, TtlMillis: ttl}, nil, true)
	} else {
		b.marking = retained.Marking{TTLMillis: ttl}
		err = b.addMarker(r.Key, r.Operation == kvpb.BucketWriteRequest_PURGE)
	}
	return &kvpb.BucketWriteResponse{Revision: b.currentRevision()}, err
}

// admit checks a write against the settings, and returns the time to live of its entry. For a
// marker, 0 leaves that to the retention rule.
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
	case r.TtlMillis == bucket.NoExpiry:
		return 0, nil
	case s.TtlMillis > 0:
		return min(r.TtlMillis, s.TtlMillis), nil
	}
	return r.TtlMillis, nil
}

// expectEntry fails unless the last entry of a key has the given revision.
func (b *batch) expectEntry(in *storedBucket, key []byte, want int64) error {
	rec, exists, err := b.src.head(key)
	if err != nil {
		return err
	}
	last := rec.mod
	if !exists {
		rule, err := in.rule(b.rules)
		if err != nil {
			return err
		}
		marker, err := b.marker(rule, key)
		if err != nil {
			return err
		}
		// A watcher knows the revision of a hidden marker, and a get does not: accept both.
		if last = 0; marker != nil && (!in.hides(marker) || marker.Mod == want) {
			last = marker.Mod
		}
	}
	if last == want {
		return nil
	}
	e := api.Errorf(api.KindCompareFailed, "the last entry of key %q has revision %d, not %d", key, last, want)
	e.ModRevision = last
	return e
}

// addMarker deletes a key, and makes a change even if it does not exist.
func (b *batch) addMarker(key []byte, purge bool) error {
	prev, exists, err := b.src.head(key)
	if err != nil {
		return err
	}
	if exists {
		return b.removePurging(key, &prev, purge)
	}
	v := b.delete(key, noRecord, false)
	v.adds, v.purged = 0, purge
	return nil
}

func (b *batch) removePurging(key []byte, prev *record, purge bool) error {
	err := b.remove(key, prev, false)
	if err == nil {
		b.changes[len(b.changes)-1].purged = purge
	}
	return err
}

// marksAbsentKey reports whether an event of a backup can be a bucket's marker for a key that
// did not exist.
func marksAbsentKey(e *kvpb.Event) bool {
	write := &kvpb.BucketWriteRequest{Key: e.Kv.Key}
	return e.Type == kvpb.Event_DELETE && !e.Expired && e.Kv.TimeNanos > 0 && bucket.Check(write) == nil
}

// purgeBucket does one step of a purge.
func (b *batch) purgeBucket(r *kvpb.BucketPurgeRequest) (*kvpb.BucketPurgeResponse, error) {
	in := b.buckets.live(r.Bucket)
	if in == nil {
		return nil, errNoBucket(r.Bucket)
	}
	rule, err := in.rule(b.rules)
	if err != nil {
		return nil, err
	}
	filter := bucket.NewFilter(r.Bucket, r.Filter)
	from, end := bucket.Filters{filter}.Range()
	if bytes.Compare(r.From, from) > 0 {
		from = r.From
	}
	if len(r.To) > 0 && bytes.Compare(r.To, end) < 0 {
		end = r.To
	}
	resp := &kvpb.BucketPurgeResponse{}
	drop := retained.Drop{Keep: r.Keep, Before: r.Before, Markers: true, Match: filter.Match}
	if resp.Purged, resp.Next, err = b.dropVersions(rule, from, end, drop); err != nil {
		return nil, err
	}
	stop := resp.Next // of what the step has changed
	if stop != nil {
		end = stop
	}
	if r.Keep == 0 {
		err = b.deleteOwned(rule, from, end, drop, resp)
	}
	// Even a step that found nothing is recorded: a restore may have versions that a sweep had removed here.
	old := b.roster.GetVersion() < roster.Version4
	if resp.Revision = b.currentRevision(); resp.Purged > 0 || !old {
		done := proto.CloneOf(r)
		if old { // see Loader.correctPurge
			stop = resp.Next
		}
		if stop != nil {
			done.To = stop
		}
		b.effect = &command.Command{Op: &command.Command_BucketPurge{BucketPurge: done}}
	}
	return resp, err
}

// deleteOwned deletes the keys in [from, end) that drop selects and that were created through
// a bucket; before cluster version 4, through this one. It adds them to resp, and moves resp.Next
// back if they are too many for one step.
func (b *batch) deleteOwned(rule *retained.Rule, from, end []byte, drop retained.Drop, resp *kvpb.BucketPurgeResponse) error {
	if b.repeating { // events have deleted them
		return nil
	}
	b.marking = retained.Marking{NoMarker: true}
	left := b.m.limits.purgeKeys
	return b.src.scan(from, end, false, func(i *item) (bool, error) {
		if left <= 0 {
			resp.Next = bytes.Clone(i.key)
			return false, nil
		}
		if left -= stepWeight(b.roster, i.key); !drop.Match(i.key) {
			return true, nil
		}
		rec, err := i.record()
		switch {
		case err != nil || drop.Before > 0 && rec.mod >= drop.Before:
			return true, err
		case !rec.owned || rec.create <= rule.Since.Revision && b.roster.GetVersion() < roster.Version4:
			resp.Adopted++
			return true, nil
		}
		resp.Purged++
		return true, b.removePurging(b.arena.clone(i.key), rec, true)
	})
}
