package mvcc

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A restored store is compacted at its first revision. A watch may start at that revision, so the revision needs a change record.
// A change record cannot be empty, so a revision without known events gets one of these placeholders.
var (
	// noChanges stands for a revision that the restore itself has created. No real key is empty, and Events skips the
	// placeholder.
	noChanges = []stored.Change{{Deleted: true}}
	// unknownChanges stands for the revision of a backup that does not describe that revision's events. Earlier releases also
	// wrote it in place of noChanges, and added zero bytes to its key if a user key "\x00" really existed.
	unknownChanges = []stored.Change{{Deleted: true, Key: []byte{0}}}
)

// eventsKnown reports whether the change record of a revision has real events, and not the placeholder unknownChanges.
func eventsKnown(view store.View, revision int64) (bool, error) {
	it := view.Scan(stored.AppendChangeKey(nil, revision, 0), stored.AppendChangeKey(nil, revision+1, 0), false)
	defer it.Close()
	if !it.Next() { // the revision shares a record with later revisions, which a placeholder never does
		return true, it.Err()
	}
	r, err := stored.ChangeRecordAt(it)
	if err == nil {
		_, err = r.Next()
	}
	placeholder := r.First == revision && r.End && r.Deleted && r.RevMeta.Time == 0 && len(r.Key) > 0 && len(bytes.Trim(r.Key, "\x00")) == 0
	return !placeholder, err
}

// baseRevision gathers the events of the revision at which a backup's keys were saved.
type baseRevision struct {
	described *kvpb.BackupRevision
	puts      []*kvpb.Event
}

func (r *baseRevision) addPut(kv *kvpb.KeyValue, sub int64) {
	r.puts = append(r.puts, &kvpb.Event{Sub: sub, Kv: &kvpb.KeyValue{Key: kv.Key, TimeNanos: kv.TimeNanos, Author: kv.Author, Note: kv.Note}})
}

// changes returns the revision's changes in order, or unknownChanges if the backup does not have all of them.
func (r *baseRevision) changes() (all []stored.Change, s stored.RevisionMeta) {
	events := slices.Concat(r.puts, r.described.GetDeletes())
	if r.described == nil || int64(len(events)) != r.described.Events {
		return unknownChanges, stored.RevisionMeta{}
	} else if len(events) == 0 {
		return noChanges, stored.RevisionMeta{}
	}
	for _, e := range r.described.Deletes {
		if e.Type != kvpb.Event_DELETE || checkKeys(e.Kv.GetKey(), nil, new(int)) != nil || backuppages.CheckMetadata(e.Kv) != nil {
			return unknownChanges, stored.RevisionMeta{}
		}
	}
	slices.SortFunc(events, func(a, b *kvpb.Event) int { return cmp.Compare(a.Sub, b.Sub) })
	for sub, e := range events {
		if e.Sub != int64(sub) {
			return unknownChanges, stored.RevisionMeta{}
		}
		all = append(all, stored.Change{Key: e.Kv.Key, Deleted: e.Type == kvpb.Event_DELETE, Expired: e.Expired, Purged: e.Purged})
	}
	return all, stored.RevisionMetaOf(events[0].Kv)
}

// recordRevision moves the store to a revision and writes its change record. It changes no key.
func recordRevision(b *batch, revision int64, changes []stored.Change, s stored.RevisionMeta) {
	for _, c := range changes {
		b.Changes = append(b.Changes, &pending.Version{Key: c.Key, Deleted: c.Deleted, Expired: c.Expired, Purged: c.Purged})
	}
	b.meta.Revision, b.meta.Time, b.RevMeta = revision, max(b.meta.Time, s.Time), s
	b.firstRev, b.revisions = revision, []store.TS{b.Src.TS}
	b.KeepChanges(revision, len(b.Changes), b.m.limits.changeBytes)
	b.Changes = nil
}
