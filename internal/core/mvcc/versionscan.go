package mvcc

import (
	"fmt"
	"math"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// changesPerKey is about how many changes can be read from change records for the cost of
// visiting one key in the store.
const changesPerKey = 8

// uncompacted adds the changes after the compacted revision to the page. It first reads all change records backwards, which is
// cheapest if the range is written often. Once those reads have cost as much as a pass over the range's keys, it asks the store
// which log entries wrote to the range, and reads only the change records of those entries.
func (v *versionsPage) uncompacted() error {
	if v.uncompactedDone() {
		return nil
	}
	budget := 0
	scanner, indexed := v.src.View.(store.WriteScanner)
	if !indexed {
		budget = math.MaxInt
	} else if len(v.r.RangeEnd) > 0 {
		keys, err := v.src.About(v.r.Key, v.r.RangeEnd)
		if err != nil {
			return err
		}
		budget = changesPerKey * (keys + v.limit)
	}
	if err := v.walk(func(r *stored.ChangeRecord, changes int) bool { budget -= changes; return budget >= 0 }); err != nil {
		return err
	}
	for !v.uncompactedDone() {
		indexes, all, err := v.entries(scanner)
		for i := 0; err == nil && i < len(indexes) && !v.uncompactedDone(); i++ {
			err = v.walkEntry(indexes[i])
		}
		if err != nil || all {
			return err
		}
	}
	return nil
}

func (v *versionsPage) uncompactedDone() bool {
	return v.resp.More || v.lastRevision() <= max(v.after(), 1)
}

// after returns the revision after which change records are read.
func (v *versionsPage) after() int64 { return max(v.p.Compacted, v.r.AfterRevision) }

// lastRevision returns the newest revision whose changes have not all been handled.
func (v *versionsPage) lastRevision() int64 {
	if v.before.Sub == 0 {
		return v.before.Revision - 1
	}
	return v.before.Revision
}

// entries returns the indexes of the newest log entries that wrote to the range, up to lastRevision, newest first. It returns
// enough of them to fill the page; all means that there are no older ones.
func (v *versionsPage) entries(scanner store.WriteScanner) (indexes []uint64, all bool, err error) {
	through, err := stored.RevisionTS(v.src.View, v.lastRevision())
	if err != nil {
		return nil, false, err
	}
	lower, upper := stored.UserBounds(v.r.Key, v.r.RangeEnd)
	if len(v.r.RangeEnd) == 0 {
		upper = append(slices.Clone(lower), 0)
	}
	// Ask for two more log entries than the page needs. One extra entry shows whether there is another page, and the newest entry
	// may have been read already.
	want, floor, calls := v.limit-len(v.resp.Events)+2, v.p.compactedTS, 0
	trim := func() {
		slices.Sort(indexes)
		indexes = slices.Compact(indexes)
		if len(indexes) >= want {
			indexes = slices.Delete(indexes, 0, len(indexes)-want)
			floor = store.EndOf(indexes[0])
		}
	}
	err = scanner.ScanWrites(lower, upper, through, func(ts store.TS) (bool, error) {
		calls++
		if calls%stored.BudgetEvery == 0 {
			if err := v.src.Spend(0); err != nil {
				return false, err
			}
		}
		if ts <= floor {
			return false, nil
		}
		indexes = append(indexes, ts.Index())
		if len(indexes) >= 2*want {
			trim()
		}
		return true, nil
	})
	trim()
	slices.Reverse(indexes)
	return indexes, len(indexes) < want, err
}

// walkEntry adds the changes of one log entry to the page.
func (v *versionsPage) walkEntry(index uint64) error {
	view, err := v.p.m.st.Read(store.EndOf(index))
	if err != nil {
		return err
	}
	defer view.Close()
	row, err := view.Get(stored.MetaKey)
	if err != nil {
		return fmt.Errorf("mvcc: meta record of entry %d: %w", index, err)
	}
	m, err := stored.DecodeMeta(row)
	if err != nil {
		return err
	}
	if end := (api.Position{Revision: m.Revision + 1}); v.before.After(end) {
		v.before = end
	}
	return v.walk(func(r *stored.ChangeRecord, _ int) bool { return r.Index == index })
}

// walk reads the change records backwards from v.before, and adds their changes to the page. It stops at the first record that
// the function take rejects.
func (v *versionsPage) walk(take func(r *stored.ChangeRecord, changes int) bool) error {
	if v.uncompactedDone() {
		return nil
	}
	// A change record is stored under the last of its revisions, so the backward scan must start from that revision's key.
	upper, err := v.recordAfter()
	if err != nil {
		return err
	}
	it := v.src.View.Scan(stored.AppendChangeKey(nil, v.after()+1, 0), upper, true)
	defer it.Close()
	var matches []stored.ChangeRecord
	for !v.uncompactedDone() {
		if !it.Next() {
			if err := it.Err(); err != nil {
				return err
			}
			return stored.ErrMissingChanges(v.lastRevision(), 0)
		}
		r, err := stored.ChangeRecordAt(it)
		if err != nil {
			return err
		}
		if r.Last < v.lastRevision() {
			return stored.ErrMissingChanges(v.lastRevision(), 0)
		}
		first := api.Position{Revision: r.First, Sub: int64(r.Block * stored.BlockChanges)}
		var changes int
		if matches, changes, err = v.matches(&r, matches[:0]); err != nil || !take(&r, changes) {
			return err
		}
		if err := v.addChanges(matches); err != nil {
			return err
		}
		if v.before.After(first) {
			v.before = first
		}
	}
	return nil
}

// recordAfter returns the state key just after the change record that has the last change
// before v.before.
func (v *versionsPage) recordAfter() ([]byte, error) {
	revision := v.lastRevision()
	r, err := stored.FindChange(v.src.View, api.Position{Revision: revision})
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, stored.ErrMissingChanges(revision, 0)
	case revision == v.before.Revision && !r.Complete:
		return stored.AppendChangeKey(nil, revision, int((min(v.before.Sub, math.MaxInt32)-1)/stored.BlockChanges)+1), nil
	}
	return stored.AppendChangeKey(nil, r.Last+1, 0), nil
}

// matches reads the change record r. For each change that belongs on the page, it appends a copy of r that is positioned at that
// change. It also returns the total number of changes in the record.
func (v *versionsPage) matches(r *stored.ChangeRecord, matches []stored.ChangeRecord) (_ []stored.ChangeRecord, changes int, err error) {
	for ; ; changes++ {
		if ok, err := r.Next(); err != nil {
			return nil, 0, err
		} else if !ok {
			return matches, changes, v.src.Spend(0)
		}
		if v.before.After(r.At) && r.At.Revision > v.after() && keyspace.Contains(v.r.Key, v.r.RangeEnd, r.Key) {
			matches = append(matches, *r)
		}
	}
}

// addChanges adds the events of the given changes to the page, in reverse order.
func (v *versionsPage) addChanges(changes []stored.ChangeRecord) error {
	var values valueReader
	defer func() { values.close() }()
	for _, r := range slices.Backward(changes) {
		if v.Full(r.At) {
			return nil
		}
		if values.revision != r.At.Revision {
			values.close()
			values = valueReader{p: v.p, revision: r.At.Revision, ts: r.TS, revMeta: r.RevMeta}
		}
		e, err := values.event(&r, v.r.PrevKv)
		if err != nil {
			return err
		}
		e.Sub = r.At.Sub
		if err := v.Add(e); err != nil || v.resp.More {
			return err
		}
	}
	return nil
}
