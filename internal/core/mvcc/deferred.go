package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A delete takes about a kilobyte of memory per key until its batch is written, which is too much for millions of
// keys. So from cluster version 6 on, a large delete is deferred, and runs in two phases:
//
//  1. While the command runs, deleteLater only counts the keys and hides their range in the overlay. Later
//     operations of the command see the keys as deleted, and a rollback is cheap.
//  2. When the command commits, it can no longer be refused. commitInParts then scans the range and makes the
//     changes in parts of a fixed size. Whenever the rows so far are large, it spills them: it writes them to the
//     store before the batch has ended.
//
// Spilling (writing rows before their batch has ended) does not break atomicity. Nobody reads at the command's timestamp (TS)
// before its log entry is published. After a crash, recovery removes the spilled rows like those of any other unfinished entry.
//
// For example, a transaction puts x, deletes a range with the keys a, b and c, and puts y. Parts have two changes.
// After the first phase, batch.Changes has x and y, and the deferred range has keys = 3 and after = 1. The second
// phase restores the order of the operations, and all changes get the same revision:
//
//	part  subs  changes              then
//	1     0, 1  put x, delete a      the features get EndPart, and the rows may be spilled
//	2     2, 3  delete b, delete c   the same
//	3     4     put y                the features get EndCommand

// deferred describes the large deletes of the current command. The zero value means that it has none.
type deferred struct {
	// ranges are in the order of the command's operations.
	ranges []deferredRange
	// lease is set if the command ends a large lease. Such a command has no ranges and no other changes.
	lease *leaseKeys
	// keys is the exact number of keys to delete: those in the ranges, or those attached to the lease.
	keys int
	// keyBytes is the total length of the keys that deleteLater has scanned. Unless the field single is set, deleteLater has
	// scanned all keys of the ranges.
	keyBytes int
	// single says that the command is one delete and not a transaction, so no later delete needs keyBytes.
	single bool
	// purged says that the command is a step of a bucket's purge or deletion. Such a command has one range, whose keys are in the
	// field selected, and its events are marked as purges.
	purged   bool
	selected selection
}

// deferredRange is the range of one deferred delete.
type deferredRange struct {
	// intervals is the range without the parts that earlier deletes of the same command have hidden.
	intervals []keyrange.Interval
	// keys is the number of live keys that the delete has found.
	keys int
	// after is the length that batch.Changes had when the delete ran. Those earlier changes get lower sub-revisions than the
	// delete's changes.
	after int
}

// changed returns the number of changes that the current command has made, the deferred ones included.
func (b *batch) changed() int { return len(b.Changes) + b.deferred.keys }

// deleteLater is the first phase of a deferred delete of a range, which has exactly the given number of keys. It checks the
// limits, fills the response, and hides the range from later reads of the batch. It reads values only if the response needs them.
func (b *batch) deleteLater(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, keys int) error {
	limit := b.m.limits.large
	if b.changed()+keys > limit.keys {
		return errTooManyKeys(limit.keys)
	}
	unread := int64(keys)
	err := b.Src.Scan(r.Key, r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		unread--
		b.deferred.keyBytes += len(i.Key)
		if b.deferred.keyBytes > limit.keyBytes {
			return false, api.Errorf(api.KindTooLarge, "the keys to delete have more than %d bytes: delete the range in parts", limit.keyBytes)
		}
		if !r.PrevKv || b.answer.Over {
			// The response needs no more previous values, so the scan only adds up the lengths of the keys. A delete outside a
			// transaction can stop scanning once the unread keys would stay within the limit even if all had the maximum length.
			mayExceed := unread*api.MaxKeyBytes > int64(limit.keyBytes-b.deferred.keyBytes)
			return mayExceed || !b.deferred.single, nil
		}
		rec, err := i.Record()
		if err != nil {
			return false, err
		}
		return true, b.addPrevious(resp, i.Key, rec)
	})
	if err != nil {
		return err
	}
	resp.Deleted = int64(keys)
	b.deferRange(keyrange.Of(r.Key, r.RangeEnd), keys)
	return nil
}

// deferRange hides an interval from later reads of the batch, and schedules the deletion of its keys for the command's commit.
// keys is the number of live keys in the interval.
func (b *batch) deferRange(i keyrange.Interval, keys int) {
	newlyHidden := b.Src.Overlay.Hide(i, keys, b.Src.TS)
	b.deferred.ranges = append(b.deferred.ranges, deferredRange{intervals: newlyHidden, keys: keys, after: len(b.Changes)})
	b.deferred.keys += keys
	key, end := i.Request()
	b.newTombstones = append(b.newTombstones, pending.RangeTombstone{Key: key, End: end, Revision: b.meta.Revision + 1})
}

// shortDeleteBytes is about how many bytes the delete of a short key writes. It serves to estimate how many mutations accumulate
// before parts.spill writes them to the store.
const shortDeleteBytes = 24

// commitInParts commits a command that has deferred deletes, which is their second phase. It processes the command's changes in
// parts of a fixed size. While it runs, b.Changes holds only the current part.
func (b *batch) commitInParts() error {
	limit := &b.m.limits
	total := b.changed()
	p := parts{
		b:             b,
		total:         total,
		purged:        b.deferred.purged,
		listsEvents:   len(b.events)+total <= limit.listedEvents,
		logsKeys:      b.entryChanges+total <= limit.listedEvents,
		carriesValues: b.m.features.wantValues(),
		deleted:       make([]deletedKey, min(total, limit.large.partChanges)),
	}
	// The command has already made the changes that were not deferred, and their rows. Those changes only lack their
	// sub-revisions.
	immediate, large := b.Changes, b.deferred
	b.logLive(immediate)
	b.Changes, b.deferred = nil, deferred{}
	b.Muts = slices.Grow(b.Muts, min(total+total/16, limit.spillBytes/shortDeleteBytes))
	b.m.digest.Revision(b.meta.Revision+1, uint64(b.Src.TS), total)

	added := 0 // the number of immediate changes that have been added
	for _, r := range large.ranges {
		if err := p.addImmediate(immediate[added:r.after]); err != nil {
			return err
		}
		added = r.after
		if !p.logsKeys {
			b.liveClears = pending.AppendLiveClears(b.liveClears, r.intervals, b.Src.TS)
		}
		var err error
		if large.purged {
			err = large.selected.each(p.deleteKey)
		} else {
			err = scanDeferred(&b.Src, r, len(immediate) > 0, limit, p.deleteKey)
		}
		if err != nil {
			return err
		}
	}
	if err := p.addImmediate(immediate[added:]); err != nil {
		return err
	}
	if large.lease != nil {
		if err := p.deleteLease(large.lease); err != nil {
			return err
		}
	}
	if !p.listsEvents {
		b.unlisted.Revision = b.meta.Revision + 1
	}
	b.endRevision()
	return nil
}

// parts is the state of commitInParts. Invariant: b.FirstSub + len(b.Changes) changes have been added to the revision so far.
type parts struct {
	b *batch
	// total is the number of changes in the revision. It must be known in advance, because the change records and the digest
	// encode this number before the changes themselves.
	total  int
	purged bool // the command is a step of a bucket's purge or deletion

	// listsEvents says that the deferred deletes are few enough to be listed in Applied.Events. See Unlisted.
	listsEvents bool
	// logsKeys says that each deleted key is reported to the cache of live keys, and not only the deleted ranges. Unlike
	// listsEvents, logsKeys does not depend on how many log entries are applied together, because a node that is catching up
	// needs the cache most.
	logsKeys bool
	// carriesValues says that a feature may read the deleted values. See carriedValueBytes.
	carriesValues bool

	// endedTimers counts the deleted keys that had a time to live.
	endedTimers int

	// deleted is the memory for the deletes of the current part of the revision, indexed by their position in the part. Each part
	// reuses this memory, so nothing may keep a pointer into it.
	deleted []deletedKey
}

// deletedKey is the deletion of a key, together with the record that the key had.
type deletedKey struct {
	change pending.Version
	was    stored.Record
}

// scanDeferred calls fn for each key that a deferred range deletes, in key order. src is the batch's source.
// hasImmediate says that the command also has immediate changes, which may have deleted keys of the range.
func scanDeferred(src *pending.Source, r deferredRange, hasImmediate bool, limit *limits, fn func(*stored.Item) error) error {
	// The range is hidden from the command's timestamp on, so the scan reads the state just before the command.
	before := &pending.Source{View: src.View, TS: src.TS - 1, ViewTS: src.ViewTS, Overlay: src.Overlay}
	// The cache of live keys lets a scan skip old versions, but such a scan reads whole values. So a very large
	// delete does not use the cache, and a large one stops using it after limit.liveValueBytes of values.
	if r.keys <= max(limit.listedEvents, limit.deleteKeys) {
		before.Live = src.Live
	}
	mayLeaveCache := r.keys > limit.listedEvents
	found, valueBytes := 0, 0
	unscanned := r.intervals
	for len(unscanned) > 0 {
		current := unscanned[0]
		unscanned = unscanned[1:]
		key, end := current.Request()
		err := before.Scan(key, end, false, func(i *stored.Item) (bool, error) {
			if hasImmediate {
				own := src.Overlay.Own(i.Key, src.TS)
				if own != nil && own.TS == src.TS {
					return true, nil // an earlier operation of the command has deleted the key
				}
			}
			found++
			if found > r.keys {
				return false, nil // the wrong count is reported after the loop
			}
			if err := fn(i); err != nil {
				return false, err
			}
			valueBytes += int(i.Rec.Size)
			if before.Live == nil || !mayLeaveCache || valueBytes <= limit.liveValueBytes {
				return true, nil
			}
			// End this scan. A new scan, which does not use the cache of live keys, continues after the current key.
			before.Live = nil
			rest := keyrange.Interval{Lower: keyrange.OfKey(i.Key).Upper, Upper: current.Upper}
			unscanned = append([]keyrange.Interval{rest}, unscanned...)
			return false, nil
		})
		if err != nil {
			return err
		}
	}
	if found != r.keys {
		return fmt.Errorf("%w: a range that is counted as %d keys has %d, or more", store.ErrCorrupt, r.keys, found)
	}
	return nil
}

// carriedValueBytes is the size of the largest deleted value that a delete passes from its scan to a feature.Retainer, which
// saves the Retainer a lookup. The Retainer looks up larger values itself. It copies a bounded number of bytes per log entry, so
// those lookups are few.
const carriedValueBytes = 32

// deleteKey writes the rows that delete one key of a deferred range, and adds the change to the revision. It adds no version of
// the key to the batch's overlay of pending writes, because the whole range is already hidden in the overlay.
func (p *parts) deleteKey(i *stored.Item) error {
	b := p.b
	rec, err := i.Head()
	if err != nil {
		return err
	}
	key := b.Keys.Clone(i.Key)
	if err := b.attach(key, rec.Lease, 0); err != nil { // detaches the key from its lease, if it has one
		return err
	}
	if rec.TTL > 0 {
		p.endTimer(key, rec)
	}
	// If the current part is full, p.add begins the next part, and this change gets index 0 in that part.
	memory := &p.deleted[len(b.Changes)%len(p.deleted)]
	memory.change = b.Deletion(key, rec, false)
	memory.was = rec.WithoutValue()
	change := &memory.change
	change.Was, change.Purged = &memory.was, p.purged
	if p.carriesValues && rec.Size <= carriedValueBytes {
		change.Was.Value = b.Arena.Clone(rec.Value)
	}
	b.WriteRecord(change, rec.Chunks())
	p.noteContender(key, rec.Lease)
	if p.logsKeys {
		b.logLive([]*pending.Version{change})
	}
	return p.add(change, p.listsEvents)
}

// noteContender records in Unlisted.Contenders that a lock's queue has changed. It does so if the deleted key belongs to a
// contender for a lock, and the delete gets no event in Applied.Events.
func (p *parts) noteContender(key []byte, lease int64) {
	if !p.listsEvents && lockqueue.Contends(key, lease) {
		p.b.unlisted.Contenders = p.b.meta.Revision + 1
	}
}

// alsoGoneMax is the maximum number of keys in Timer.AlsoGone.
const alsoGoneMax = 512

// endTimer deletes the row of a key's time to live, and reports that the key's timer has ended. It copies the key, because the
// Timer outlives the batch's memory.
//
// If the deletes are not listed in Applied.Events, one Timer reports up to 1 + alsoGoneMax keys, which saves memory.
func (p *parts) endTimer(key []byte, rec *stored.Record) {
	b := p.b
	if p.listsEvents || p.endedTimers%(1+alsoGoneMax) == 0 {
		b.keepTTL(bytes.Clone(key), rec, pending.NoRecord)
	} else {
		b.Muts = append(b.Muts, stored.Deletion(stored.AppendTTLKey(b.Arena.Alloc(1+len(key)), key), b.Src.TS))
		last := &b.timers[len(b.timers)-1]
		last.AlsoGone = append(last.AlsoGone, string(key))
	}
	p.endedTimers++
}

// addImmediate adds the changes that the command has made before its commit, as opposed to its deferred deletes. These changes
// are always listed in Applied.Events.
func (p *parts) addImmediate(changes []*pending.Version) error {
	for _, change := range changes {
		if err := p.add(change, true); err != nil {
			return err
		}
	}
	return nil
}

// add gives a change the next sub-revision. If the change fills the current part or is the revision's last, add passes the part
// to the features, and then to the digest, the change records and the segments, which count keys.
func (p *parts) add(change *pending.Version, withEvent bool) error {
	b := p.b
	partSize := b.m.limits.large.partChanges
	if len(b.Changes) == partSize { // the previous call of add has ended this part
		b.FirstSub += partSize
		b.Changes = b.Changes[:0]
	}
	sub := b.FirstSub + len(b.Changes)
	b.Changes = append(b.Changes, change)
	if withEvent {
		b.listEvent(change, sub, p.total)
	}
	if sub == p.total-1 {
		b.Muts = b.Rows.Keep(b.Muts)
		if err := b.m.features.endCommand(b); err != nil {
			return err
		}
		return p.record()
	}
	if len(b.Changes) < partSize {
		return nil
	}
	if err := b.m.features.endPart(b); err != nil {
		return err
	}
	if err := p.record(); err != nil {
		return err
	}
	return p.spill()
}

// record accounts for the current part, and adds it to the change records.
func (p *parts) record() error {
	p.b.KeepChanges(p.b.meta.Revision+1, p.total, p.b.m.limits.changeBytes)
	return p.b.record()
}

// spill writes the batch's rows to the store early, if they have reached limits.spillBytes. Afterwards the rows of leases and
// features are read from a new view of the store, which includes the written rows. User keys are still read from the batch's
// first view and its overlay of pending writes.
func (p *parts) spill() error {
	b := p.b
	if b.unwrittenBytes() < b.m.limits.spillBytes {
		return nil
	}
	if err := b.spill(); err != nil {
		return err
	}
	for _, o := range b.m.features.observers {
		o.Spilled(b.Rows.View)
	}
	return nil
}

// spill writes the batch's rows to the store, with those that detach keys from their leases, and gives b.Rows a view that has them.
// The current command must be a delete that can no longer fail.
func (b *batch) spill() error {
	b.Muts = b.Rows.KeepFinal(b.Muts)
	if err := b.writeRows(); err != nil {
		return err
	}
	view, err := b.m.st.Read(b.Src.TS)
	if err != nil {
		return err
	}
	b.spilled, b.Rows.View = append(b.spilled, view), view
	return nil
}

// close releases what the features have opened for the batch, and the views that batch.spill has opened.
func (b *batch) close() {
	b.m.features.closeBatch()
	for _, view := range b.spilled {
		view.Close()
	}
}

// Unlisted tells the consumer of Applied.Events that deletes were left out of that list, because they were too many.
// Published.Events has them. Both fields are 0 when the machine is opened.
type Unlisted struct {
	Revision   int64 // the last revision with deletes that were left out
	Contenders int64 // the last revision in which such an omitted delete removed a contender for a lock; never above Revision
}
