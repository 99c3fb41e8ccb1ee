package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// deferred are the large deletes that the current command carries out when it commits.
//
// A delete takes about a kilobyte per key until its batch is written. So from cluster version 6 on, a
// large one at first only hides its range in the overlay, which is easy to roll back. Once the command
// cannot fail, its changes are made in parts, whose rows go to the store right away. Nobody reads at
// their TS before the entry is published, and recovery removes them like any others.
type deferred struct {
	ranges         []deferredRange
	lease          *leaseKeys // of a large lease that the command ends; then it has no other changes
	keys, keyBytes int
	single         bool // the command is one delete, so no later one needs keyBytes
}

type deferredRange struct {
	intervals []keyrange.Interval // without what the command had hidden before
	keys      int
	after     int // so many of batch.changes precede it
}

// changed is the number of keys that the current command has changed.
func (b *batch) changed() int { return len(b.Changes) + b.deferred.keys }

// deleteLater defers the delete of a range with so many keys. It reads values only for the results.
func (b *batch) deleteLater(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, keys int) error {
	l := b.m.limits.large
	if b.changed()+keys > l.keys {
		return errTooManyKeys(l.keys)
	}
	unread := int64(keys)
	err := b.Src.Scan(r.Key, r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		unread--
		b.deferred.keyBytes += len(i.Key)
		if b.deferred.keyBytes > l.keyBytes {
			return false, api.Errorf(api.KindTooLarge, "the keys to delete have more than %d bytes: delete the range in parts", l.keyBytes)
		}
		if !r.PrevKv || b.answer.Over {
			// The scan ends once the rest cannot exceed the limit.
			return !b.deferred.single || unread*api.MaxKeyBytes > int64(l.keyBytes-b.deferred.keyBytes), nil
		}
		rec, err := i.Record()
		if err != nil {
			return false, err
		}
		return true, b.addPrevious(resp, i.Key, rec)
	})
	if err == nil {
		resp.Deleted = int64(keys)
		b.deferRange(keyrange.Of(r.Key, r.RangeEnd), keys)
	}
	return err
}

func (b *batch) deferRange(i keyrange.Interval, keys int) {
	d := &b.deferred
	d.ranges, d.keys = append(d.ranges, deferredRange{b.Src.Overlay.Hide(i, keys, b.Src.TS), keys, len(b.Changes)}), d.keys+keys
	key, end := i.Request()
	b.newTombstones = append(b.newTombstones, pending.RangeTombstone{Key: key, End: end, Revision: b.meta.Revision + 1})
}

// shortDeleteBytes is about what the delete of a short key writes.
const shortDeleteBytes = 24

// commitInParts is commit for a command with deferred deletes. b.changes has one part at a time.
func (b *batch) commitInParts() error {
	p := parts{b: b, total: b.changed(), carriesValues: b.m.features.wantValues()}
	p.deleted = make([]deletedKey, min(p.total, b.m.limits.large.partChanges))
	p.listed = len(b.events)+p.total <= b.m.limits.listedEvents
	// Unlike listed, this does not depend on how many entries are applied together: a node that is behind
	// needs the cache of live keys most.
	p.logged = b.entryChanges+p.total <= b.m.limits.listedEvents
	b.liveChanges = pending.AppendLiveChanges(b.liveChanges, b.Changes)
	ranges, lease, made, next := b.deferred.ranges, b.deferred.lease, b.Changes, 0
	b.Changes, b.deferred = nil, deferred{}
	b.Muts = slices.Grow(b.Muts, min(p.total+p.total/16, b.m.limits.spillBytes/shortDeleteBytes))
	b.m.digest.Revision(b.meta.Revision+1, uint64(b.Src.TS), p.total)
	for _, r := range append(ranges, deferredRange{after: len(made)}) {
		for ; next < r.after; next++ {
			if err := p.add(made[next], true); err != nil {
				return err
			}
		}
		if !p.logged {
			b.liveClears = pending.AppendLiveClears(b.liveClears, r.intervals, b.Src.TS)
		}
		if err := scanDeferred(&b.Src, r, len(made) > 0, &b.m.limits, p.deleteKey); err != nil {
			return err
		}
	}
	if lease != nil {
		if err := p.deleteLease(lease); err != nil {
			return err
		}
	}
	if !p.listed {
		b.unlisted.Revision = b.meta.Revision + 1
	}
	b.endRevision()
	return nil
}

// parts makes the changes of a command part by part.
type parts struct {
	b      *batch
	total  int
	listed bool // the deferred deletes get events too
	logged bool // the cache of live keys gets each of their keys, not only their ranges

	carriesValues   bool
	measured, bytes int // so many of b.muts have so many bytes
	timers          int // ended so far

	deleted []deletedKey // by their place in the part; each part overwrites those of the last
}

type deletedKey struct {
	change pending.Version
	was    stored.Record
}

// scanDeferred calls fn for the keys that a range deletes. others says that the command has other changes.
func scanDeferred(s *pending.Source, r deferredRange, others bool, l *limits, fn func(*stored.Item) error) error {
	before, met := &pending.Source{Reader: stored.Reader{View: s.View, TS: s.TS - 1, ViewTS: s.ViewTS}, Overlay: s.Overlay}, 0
	// The cache of live keys skips old versions, but reads whole values. So a long scan leaves it after some of those.
	if r.keys <= max(l.listedEvents, l.deleteKeys) {
		before.Live = s.Live
	}
	valueBytes := 0
	for rest := r.intervals; len(rest) > 0; {
		keys := rest[0]
		rest = rest[1:]
		key, end := keys.Request()
		err := before.Scan(key, end, false, func(i *stored.Item) (bool, error) {
			if others {
				if v := s.Overlay.Own(i.Key, s.TS); v != nil && v.TS == s.TS {
					return true, nil // an earlier operation has deleted it
				}
			}
			met++
			if met > r.keys {
				return false, nil
			}
			err := fn(i)
			valueBytes += int(i.Rec.Size)
			if before.Live == nil || r.keys <= l.listedEvents || valueBytes <= l.liveValueBytes {
				return true, err
			}
			before.Live, rest = nil, append([]keyrange.Interval{{Lower: keyrange.OfKey(i.Key).Upper, Upper: keys.Upper}}, rest...)
			return false, err
		})
		if err != nil {
			return err
		}
	}
	if met != r.keys {
		return fmt.Errorf("%w: a range that is counted as %d keys has %d, or more", store.ErrCorrupt, r.keys, met)
	}
	return nil
}

// carriedValueBytes is the largest value that a delete passes from its scan to retention rules. They look
// up larger ones, of which far fewer fit into retentionCopyBytes.
const carriedValueBytes = 32

func (p *parts) deleteKey(i *stored.Item) error {
	b := p.b
	rec, err := i.Head()
	if err != nil {
		return err
	}
	key := b.Arena.Clone(i.Key)
	if err := b.attach(key, rec.Lease, 0); err != nil {
		return err
	}
	if rec.TTL > 0 {
		p.endTimer(key, rec)
	}
	d := &p.deleted[len(b.Changes)%len(p.deleted)]
	d.change, d.was = b.Deletion(key, rec, false), rec.WithoutValue()
	v := &d.change
	v.Was = &d.was
	if rec.Size <= carriedValueBytes && p.carriesValues {
		v.Was.Value = b.Arena.Clone(rec.Value)
	}
	b.WriteRecord(v, rec.Chunks())
	p.noteContender(key)
	if p.logged {
		b.liveChanges = pending.AppendLiveChanges(b.liveChanges, []*pending.Version{v})
	}
	return p.add(v, p.listed)
}

// noteContender records that a lock may have lost a contender, if no event will say so.
func (p *parts) noteContender(key []byte) {
	_, contender := lockqueue.PlaceOf(key, 0)
	if contender && !p.listed {
		p.b.unlisted.Contenders = p.b.meta.Revision + 1
	}
}

// alsoGoneMax bounds Timer.AlsoGone.
const alsoGoneMax = 512

// endTimer copies the key, because timers outlive the part. Unlisted keys share Timers to save memory.
func (p *parts) endTimer(key []byte, rec *stored.Record) {
	b := p.b
	if p.listed || p.timers%(1+alsoGoneMax) == 0 {
		b.keepTTL(bytes.Clone(key), rec, pending.NoRecord)
	} else {
		b.Muts = append(b.Muts, stored.Deletion(stored.AppendTTLKey(b.Arena.Alloc(1+len(key)), key), b.Src.TS))
		last := &b.timers[len(b.timers)-1]
		last.AlsoGone = append(last.AlsoGone, string(key))
	}
	p.timers++
}

// add adds the next change, and ends the part if that is full.
func (p *parts) add(v *pending.Version, listed bool) error {
	b := p.b
	if len(b.Changes) == b.m.limits.large.partChanges {
		b.FirstSub, b.Changes = b.FirstSub+len(b.Changes), b.Changes[:0]
	}
	b.Changes = append(b.Changes, v)
	done := b.FirstSub + len(b.Changes)
	if listed {
		b.listEvent(v, done-1, p.total)
	}
	switch {
	case done == p.total:
		b.Muts = b.Rows.Keep(b.Muts)
		if err := b.m.features.endCommand(b); err != nil {
			return err
		}
		return b.record(p.total)
	case len(b.Changes) < b.m.limits.large.partChanges:
		return nil
	}
	if err := b.m.features.endPart(b); err != nil {
		return err
	}
	if err := b.record(p.total); err != nil {
		return err
	}
	return p.spill()
}

// spill writes the batch's rows so far, if they are many. Those of leases and features are then read
// from the store. User keys still come from the batch's first view and its overlay.
func (p *parts) spill() error {
	b := p.b
	for _, m := range b.Muts[p.measured:] {
		p.bytes += len(m.Key) + len(m.Value)
	}
	p.measured = len(b.Muts)
	if p.bytes < b.m.limits.spillBytes {
		return nil
	}
	b.Muts = b.Rows.KeepFinal(b.Muts)
	if err := b.m.st.Write(b.Muts); err != nil {
		return err
	}
	clear(b.Muts)
	b.Muts, p.measured, p.bytes = b.Muts[:0], 0, 0
	view, err := b.m.st.Read(b.Src.TS)
	if err != nil {
		return err
	}
	b.spilled, b.Rows.View = append(b.spilled, view), view
	for _, o := range b.m.features.observers {
		o.Spilled(view)
	}
	return nil
}

// close releases what the batch has opened.
func (b *batch) close() {
	b.m.features.closeBatch()
	for _, view := range b.spilled {
		view.Close()
	}
}

// Unlisted has the last revisions, since the machine was opened, whose deletes were too many for
// Applied.Events. Published.Events has them.
type Unlisted struct {
	Revision   int64
	Contenders int64 // the last one that deleted contenders for a lock
}
