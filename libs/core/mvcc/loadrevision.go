package mvcc

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/restore"
	"github.com/kvorum/kvorum/libs/core/store"
)

// A restored store is compacted at its first revision, and a watch may start there. A change
// record cannot be empty, so where that revision has no known events, it has one of these.
var (
	// noChanges is for a revision that the restore has made. No key is empty, and Events skips it.
	noChanges = []change{{deleted: true}}
	// unknownChanges is for the revision of a backup that does not describe it. Earlier releases
	// wrote it in both cases, with more zero bytes if the key existed.
	unknownChanges = []change{{deleted: true, key: []byte{0}}}
)

// eventsKnown reports whether the change record of a revision has its real events.
func eventsKnown(view store.View, revision int64) (bool, error) {
	it := view.Scan(appendChangeKey(nil, revision, 0), appendChangeKey(nil, revision+1, 0), false)
	defer it.Close()
	if !it.Next() { // it shares a record with later revisions, which a placeholder never does
		return true, it.Err()
	}
	r, err := changeRecordAt(it)
	if err == nil {
		_, err = r.next()
	}
	placeholder := r.first == revision && r.end && r.deleted && r.revMeta.time == 0 && len(r.key) > 0 && len(bytes.Trim(r.key, "\x00")) == 0
	return !placeholder, err
}

// baseRevision gathers the events of the revision that a backup's keys are of.
type baseRevision struct {
	described *kvpb.BackupRevision
	puts      []*kvpb.Event
}

func (r *baseRevision) addPut(kv *kvpb.KeyValue, sub int64) {
	r.puts = append(r.puts, &kvpb.Event{Sub: sub, Kv: &kvpb.KeyValue{Key: kv.Key, TimeNanos: kv.TimeNanos, Author: kv.Author, Note: kv.Note}})
}

// changes returns the events in their order, or unknownChanges unless the backup has them all.
func (r *baseRevision) changes() (all []change, s revisionMeta) {
	events := slices.Concat(r.puts, r.described.GetDeletes())
	if r.described == nil || int64(len(events)) != r.described.Events {
		return unknownChanges, revisionMeta{}
	} else if len(events) == 0 {
		return noChanges, revisionMeta{}
	}
	for _, e := range r.described.Deletes {
		if e.Type != kvpb.Event_DELETE || checkKeys(e.Kv.GetKey(), nil, new(int)) != nil || restore.CheckMetadata(e.Kv) != nil {
			return unknownChanges, revisionMeta{}
		}
	}
	slices.SortFunc(events, func(a, b *kvpb.Event) int { return cmp.Compare(a.Sub, b.Sub) })
	for sub, e := range events {
		if e.Sub != int64(sub) {
			return unknownChanges, revisionMeta{}
		}
		all = append(all, change{key: e.Kv.Key, deleted: e.Type == kvpb.Event_DELETE, expired: e.Expired, purged: e.Purged})
	}
	return all, revisionMetaOf(events[0].Kv)
}

// recordRevision moves the store to a revision and writes its change record. It changes no key.
func recordRevision(b *batch, revision int64, changes []change, s revisionMeta) {
	for _, c := range changes {
		b.changes = append(b.changes, &version{key: c.key, deleted: c.deleted, expired: c.expired, purged: c.purged})
	}
	b.meta.revision, b.meta.time, b.revMeta = revision, max(b.meta.time, s.time), s
	b.firstRev, b.revisions = revision, []store.TS{b.src.ts}
	b.keepChanges(revision, len(b.changes))
	b.changes = nil
}
