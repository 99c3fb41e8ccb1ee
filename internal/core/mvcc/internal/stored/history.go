package stored

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// Readable returns an error for a revision that is compacted or in the future. The compacted revision itself can be read.
func Readable(revision, current, compacted int64) error {
	if revision < compacted {
		return ErrCompacted(revision, compacted)
	}
	if revision > current {
		e := api.Errorf(api.KindFutureRevision, "revision %d does not exist yet, the store is at %d", revision, current)
		e.Revision = current
		return e
	}
	return nil
}

// ErrCompacted returns the error for a read of a revision below the compacted one.
func ErrCompacted(revision, compacted int64) *api.Error {
	e := api.Errorf(api.KindCompacted, "revision %d has been compacted, up to %d", revision, compacted)
	e.Compacted = compacted
	return e
}

// RevisionTS returns the TS of the command that created a revision, which it finds in the change records. Revision 1 is the empty
// store, and has TS 0.
func RevisionTS(view store.View, revision int64) (store.TS, error) {
	r, err := firstChange(view, revision)
	return r.TS, err
}

// firstChange returns the first change of a readable revision. Revision 1 has none, so its record is empty.
func firstChange(view store.View, revision int64) (ChangeRecord, error) {
	if revision <= 1 {
		return ChangeRecord{}, nil
	}
	r, err := FindChange(view, api.Position{Revision: revision})
	if err != nil {
		return ChangeRecord{}, err
	}
	if r == nil {
		return ChangeRecord{}, fmt.Errorf("%w: revision %d has no change record", store.ErrCorrupt, revision)
	}
	return *r, nil
}

// FindChange returns the change record positioned at the given change, or nil if there is no such change. The Key of the result
// is not valid, because it points into a closed iterator.
func FindChange(view store.View, at api.Position) (*ChangeRecord, error) {
	lower := AppendChangeKey(nil, at.Revision, int(at.Sub/BlockChanges))
	upper := AppendChangeKey(nil, at.Revision+store.MaxCommands, 0) // a record has the revisions of only one entry
	it := view.Scan(lower, upper, false)
	defer it.Close()
	if !it.Next() {
		return nil, it.Err()
	}
	r, err := ChangeRecordAt(it)
	if err != nil {
		return nil, err
	}
	for {
		if ok, err := r.Next(); err != nil || !ok || r.At.After(at) {
			return nil, err
		}
		if r.At == at {
			return &r, nil
		}
	}
}

// ChangeRecordAt decodes the record at an iterator. It is valid until the next
// call of Next or Close.
func ChangeRecordAt(it store.Iterator) (ChangeRecord, error) {
	b := it.Value()
	if err := it.Err(); err != nil {
		return ChangeRecord{}, err
	}
	return decodeChangeRecord(it.Key(), b)
}

// ErrMissingChanges returns the error for a change record that should exist.
func ErrMissingChanges(revision int64, block int) error {
	return fmt.Errorf("%w: the history lacks block %d of revision %d", store.ErrCorrupt, block, revision)
}

// RevisionTime returns the time of a readable revision, 0 if it has none.
func RevisionTime(view store.View, revision int64) (int64, error) {
	r, err := firstChange(view, revision)
	return r.RevMeta.Time, err
}
