package backuppages

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// keys restores the leases and keys of a page.
func (r *Restore) keys(p *kvpb.BackupPage) error {
	if slices.ContainsFunc(p.Subs, func(sub int64) bool { return sub < 0 || sub >= api.End(0).Sub }) {
		return errors.New("the backup has a key with an invalid place inside its revision")
	}
	if len(p.Leases)+len(p.Kvs) == 0 {
		return nil
	}
	for _, l := range p.Leases {
		if err := r.checkLease(l); err != nil {
			return err
		}
	}
	for _, kv := range p.Kvs {
		if r.Followed || r.keysEnded || bytes.Compare(r.last, kv.Key) >= 0 {
			return fmt.Errorf("the backup has the key %q after %q: keys are out of order", kv.Key, r.last)
		}
		if kv.CreateRevision < 1 || kv.CreateRevision > kv.ModRevision || kv.ModRevision > r.Revision || kv.Version < 1 {
			return fmt.Errorf("the backup has the key %q with revisions %d and %d and version %d, which is invalid at revision %d",
				kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, r.Revision)
		}
		if err := cmp.Or(r.checkPut(kv), CheckMetadata(kv)); err != nil {
			return KeyError(kv, err)
		}
		r.last = kv.Key
		r.loaded++
	}
	return r.target.Keys(p)
}

// events restores the events of a page, which must be whole revisions.
func (r *Restore) events(events []*kvpb.Event, markings map[int64]retention.Marking) error {
	if len(events) == 0 {
		return nil
	}
	r.Followed = true
	var revisions []Revision
	first := 0
	for i, e := range events {
		kv, revision := e.GetKv(), r.Revision+1
		if kv.GetModRevision() != revision {
			return fmt.Errorf("the backup has an event of revision %d, expected revision %d", kv.GetModRevision(), revision)
		} else if err := CheckMetadata(kv); err != nil {
			return err
		}
		if e.Type == kvpb.Event_PUT {
			if err := r.checkPut(kv); err != nil {
				return KeyError(kv, err)
			}
		}
		if e.Last {
			whole, err := newRevision(events[first:i+1], markings[revision])
			if err != nil {
				return err
			}
			revisions = append(revisions, whole)
			r.Revision, first = revision, i+1
		}
	}
	if first < len(events) {
		return fmt.Errorf("the backup has only a part of revision %d", r.Revision+1)
	}
	return r.target.Revisions(revisions)
}

// checkPut refuses a key that no put could have written.
func (r *Restore) checkPut(kv *kvpb.KeyValue) error {
	if own := kv.OwnTtlMillis; own < bucket.NoExpiry || own > api.MaxLeaseMillis {
		return fmt.Errorf("its own time to live of %d ms is out of range", own)
	}
	put := r.put.GetPut()
	put.Key, put.Value, put.Lease, put.TtlMillis = kv.Key, kv.Value, kv.Lease, kv.TtlMillis
	return r.rules.Check(r.put)
}

func (r *Restore) checkLease(l *kvpb.BackupLease) error {
	grant := &kvpb.LeaseGrantRequest{Id: l.Id, TtlMillis: l.TtlMillis}
	if err := r.rules.Check(&command.Command{Op: &command.Command_LeaseGrant{LeaseGrant: grant}}); err != nil {
		return fmt.Errorf("the lease %016x of the backup: %w", uint64(l.Id), err)
	}
	return nil
}

// CheckMetadata refuses a time, author or note that no revision could have.
func CheckMetadata(kv *kvpb.KeyValue) error {
	time, author, note := kv.GetTimeNanos(), len(kv.GetAuthor()), len(kv.GetNote())
	if time < 0 || (time == 0 && author+note > 0) || author > api.MaxUserNameBytes || note > api.MaxNoteBytes {
		return fmt.Errorf("the backup has an invalid time, author or note in revision %d", kv.GetModRevision())
	}
	return nil
}

// MarksAbsentKey reports whether an event of a backup can be the delete marker that a bucket writes even for a key that does not
// exist.
func MarksAbsentKey(e *kvpb.Event) bool {
	write := &kvpb.BucketWriteRequest{Key: e.Kv.Key}
	return e.Type == kvpb.Event_DELETE && !e.Expired && e.Kv.TimeNanos > 0 && bucket.Check(write) == nil
}

// KeyError names the key that an error is about.
func KeyError(kv *kvpb.KeyValue, err error) error {
	return fmt.Errorf("the key %q of the backup: %w", kv.Key, err)
}

// MismatchError is the error that a RestoreTarget returns for an event that cannot follow the key's last version.
func MismatchError(kv *kvpb.KeyValue) error {
	return fmt.Errorf("the backup's event of revision %d does not match the previous state of the key %q", kv.ModRevision, kv.Key)
}

// LeaseError is the error that a RestoreTarget returns if a backup ends a lease that still has keys.
func LeaseError(id int64) error {
	return fmt.Errorf("the backup ends the lease %016x, but does not delete its keys", uint64(id))
}
