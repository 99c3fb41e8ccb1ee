package pending

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// KeepChanges adds b.Changes to the change records of the current entry. total is the number of changes in the whole revision. A
// record with several revisions is closed at about recordBytesMax.
func (b *Batch) KeepChanges(revision int64, total, recordBytesMax int) {
	o := &b.open
	if b.FirstSub == 0 {
		// After a downgrade, an earlier release may replay this log entry, and must split the change records at the same
		// revisions. So the size is computed as in earlier releases: 0.2.0 has no metadata, and 0.3.0 counts the metadata for
		// every revision, even where it is not stored.
		size := 4
		if b.RevMeta.Time != 0 {
			size += stored.RevisionMetaFixedBytes + b.RevMeta.TextBytes()
		}
		for _, v := range b.Changes {
			size += 3 + len(v.Key)
		}
		if total > stored.BlockChanges || len(o.Data)+size > recordBytesMax {
			b.CloseChanges(0, true)
		}
	}
	for i, v := range b.Changes {
		sub := b.FirstSub + i
		if sub%stored.BlockChanges == 0 {
			o.Begin(revision, b.Src.TS, min(stored.BlockChanges, total-sub), &b.RevMeta)
		}
		o.Add(stored.Change{Deleted: v.Deleted, Expired: v.Expired, Purged: v.Purged, Transient: v.transient, Key: v.Key})
		if last := sub == total-1; total > stored.BlockChanges && (last || (sub+1)%stored.BlockChanges == 0) {
			b.CloseChanges(sub/stored.BlockChanges, last)
		}
	}
}

// CloseChanges adds the change record that KeepChanges has been filling to the batch's mutations, if it has any changes.
func (b *Batch) CloseChanges(block int, last bool) {
	o := &b.open
	if o.Changes == 0 {
		return
	}
	key := stored.AppendChangeKey(b.Arena.Alloc(stored.ChangeKeyBytes), o.Last, block)
	value := o.AppendTo(b.Arena.Alloc(stored.ChangeHeaderBytes+len(o.Data)), key, last)
	b.Muts = append(b.Muts, store.Mutation{Key: key, Value: value, TS: o.TS})
	o.Reset()
}
