package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
)

// backupOrder checks the sequence of a backup's pages and keys. Loader and Verifier share
// it and the other checks in this file.
type backupOrder struct {
	begun    bool             // there was a page
	followed bool             // there were events: no more keys may come
	count    int64            // keys that the pages promise
	loaded   int64            // keys that they had
	last     []byte           // of those keys
	auth     *kvpb.BackupAuth // the newest
	retainedOrder
}

// page records a page's key count, users and roles.
func (o *backupOrder) page(p *kvpb.BackupPage) error {
	if !o.begun && p.Revision < 1 {
		return fmt.Errorf("the backup has invalid revision %d: revisions begin at 1", p.Revision)
	}
	if slices.ContainsFunc(p.Subs, func(sub int64) bool { return sub < 0 || sub >= api.End(0).Sub }) {
		return errors.New("the backup has a key with an invalid place inside its revision")
	}
	o.begun, o.count = true, max(o.count, p.Count)
	if more := p.Auth; more.GetContinues() && o.auth != nil {
		o.auth.Revision, o.auth.Changes = max(o.auth.Revision, more.Revision), append(o.auth.Changes, more.Changes...)
	} else if more != nil {
		o.auth = &kvpb.BackupAuth{Revision: more.Revision, Changes: slices.Clone(more.Changes)}
	}
	return nil
}

// key checks the next key of a store at a revision.
func (o *backupOrder) key(kv *kvpb.KeyValue, revision int64) error {
	if o.followed || len(o.rules) > 0 || bytes.Compare(o.last, kv.Key) >= 0 {
		return fmt.Errorf("the backup has the key %q after %q: keys are out of order", kv.Key, o.last)
	}
	if kv.CreateRevision < 1 || kv.CreateRevision > kv.ModRevision || kv.ModRevision > revision || kv.Version < 1 {
		return fmt.Errorf("the backup has the key %q with revisions %d and %d and version %d, which is invalid at revision %d",
			kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, revision)
	}
	o.last = kv.Key
	o.loaded++
	return nil
}

func (o *backupOrder) complete() error {
	switch {
	case !o.begun:
		return errors.New("the backup is empty")
	case o.loaded != o.count:
		return fmt.Errorf("the backup has %d keys, expected %d", o.loaded, o.count)
	}
	return o.finished()
}

// checkLoadedPut refuses a key that no put could have written.
func checkLoadedPut(kv *kvpb.KeyValue) error {
	size := 0
	if err := checkPut(&kvpb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: kv.Lease, TtlMillis: kv.TtlMillis}, &size); err != nil {
		return err
	} else if size > api.MaxRequestBytes {
		return errRequestTooLarge(size)
	}
	return checkLoadedStamp(kv)
}

// checkLoadedStamp refuses a time, author or note that no revision could have.
func checkLoadedStamp(kv *kvpb.KeyValue) error {
	s := stampOf(kv)
	if s.time < 0 || s.time == 0 && s.textBytes() > 0 || len(s.author) > api.MaxUserNameBytes || len(s.note) > api.MaxNoteBytes {
		return fmt.Errorf("the backup has an invalid time, author or note in revision %d", kv.GetModRevision())
	}
	return nil
}

func checkLoadedLease(id, ttlMillis int64) error {
	if err := checkGrant(&kvpb.LeaseGrantRequest{Id: id, TtlMillis: ttlMillis}); err != nil {
		return fmt.Errorf("the lease %016x of the backup: %w", uint64(id), err)
	}
	return nil
}

func checkPageRevision(p *kvpb.BackupPage, reached int64) error {
	if p.Revision != reached {
		return fmt.Errorf("the backup continues with revision %d after revision %d: the revisions between them are missing", p.Revision, reached)
	}
	return nil
}

// restoredAuth builds the users and roles of a backup.
func restoredAuth(a *kvpb.BackupAuth) (*auth.State, auth.Changed, error) {
	for some := range slices.Chunk(a.Changes, api.MaxAuthChanges) {
		if err := auth.Check(&kvpb.AuthChangeRequest{Changes: some}); err != nil {
			return nil, auth.Changed{}, fmt.Errorf("users and roles of the backup: %w", err)
		}
	}
	next, changed, err := changedAuth(auth.NewState(), &kvpb.AuthChangeRequest{Changes: a.Changes})
	if err != nil {
		err = fmt.Errorf("users and roles of the backup: %w", err)
	}
	return next, changed, err
}

func errEventRevision(kv *kvpb.KeyValue, revision int64) error {
	return fmt.Errorf("the backup has an event of revision %d, expected revision %d", kv.GetModRevision(), revision)
}

func errChangedTwice(kv *kvpb.KeyValue, revision int64) error {
	return fmt.Errorf("the backup changes the key %q twice in revision %d", kv.Key, revision)
}

func errEventMismatch(kv *kvpb.KeyValue, revision int64) error {
	return fmt.Errorf("the backup's event of revision %d does not match the previous state of the key %q", revision, kv.Key)
}

func errPartialRevision(revision int64) error {
	return fmt.Errorf("the backup has only a part of revision %d", revision)
}
