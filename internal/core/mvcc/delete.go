package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// DeleteRange deletes one key or a range. It implements query.Operator.
func (b *batch) DeleteRange(r *kvpb.DeleteRangeRequest) (*kvpb.DeleteRangeResponse, error) {
	resp := &kvpb.DeleteRangeResponse{}
	var err error
	if len(r.RangeEnd) > 0 {
		err = b.deleteKeys(r, resp)
	} else {
		err = b.deleteIfExists(r, resp)
	}
	if err != nil {
		return nil, err
	}
	resp.Revision = b.CurrentRevision()
	return resp, nil
}

// deleteIfExists applies a request that names a single key.
func (b *batch) deleteIfExists(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse) error {
	rec, exists, err := b.Src.HeadOr(r.Key, r.PrevKv)
	if err != nil || !exists {
		return err
	}
	return b.deleteOne(r, resp, r.Key, &rec)
}

// deleteKeys applies a request that names a range. If the command may still delete that many keys immediately, the range is
// deleted at once. The delete of a larger range is deferred (see deferred.go) or, where that is not possible, refused.
//
// An exact count costs reads, so a cheap upper bound is tried first. For example, with room for 10,000 keys, a range
// whose bound is 300 is deleted without being counted. One whose bound is 10,100 is counted: with 9,990 keys it is
// deleted at once, and with 10,050 it is deferred. The bound can differ between nodes, but the outcome depends only
// on the exact count.
func (b *batch) deleteKeys(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse) error {
	limit := &b.m.limits
	mayDefer := capability.LargeDeletes.In(b.roster) && !b.rewrites
	// room is how many more keys the command may delete at once. It can be negative.
	room := limit.deleteKeys - len(b.Changes)
	if mayDefer {
		room = min(limit.large.entryChanges-b.entryChanges, limit.large.keys) - b.changed()
	}

	// The estimate counts the keys of the segments (runs of adjacent keys with a stored count) that begin in the range. The range
	// can also have keys of the preceding segment, and keys that the batch has created.
	estimate, err := b.Src.About(r.Key, r.RangeEnd)
	if err != nil {
		return err
	}
	atMost := estimate + b.Src.FirstSegmentKeys(r.Key) + len(b.Src.Overlay.All)
	if atMost <= room {
		return b.deleteNow(r, resp, estimate)
	}

	keys, err := b.countUnlessEmpty(r.Key, r.RangeEnd)
	switch {
	case err != nil || keys == 0:
		return err
	case keys <= room:
		return b.deleteNow(r, resp, keys)
	case mayDefer:
		return b.deleteLater(r, resp, keys)
	case b.rewrites:
		return errRewriteTooLarge(limit.deleteKeys)
	case room < 0: // the command has passed the limit, which then has no effect: see deleteOne
		return b.deleteNow(r, resp, keys)
	}
	return errTooManyKeys(limit.deleteKeys)
}

// countUnlessEmpty returns the number of keys in a range. It first looks for any key, because finding a range empty
// is cheaper than counting it.
func (b *batch) countUnlessEmpty(key, end []byte) (int, error) {
	var keys int64
	err := b.Src.Scan(key, end, false, func(*stored.Item) (_ bool, err error) {
		keys, err = b.Src.Count(key, end)
		return false, err
	})
	return int(keys), err
}

func errTooManyKeys(limit int) *api.Error {
	return api.Errorf(api.KindTooLarge, "the range has more than %d keys to delete: delete it in parts", limit)
}

// deleteNow deletes each key of a range immediately, without deferring. estimate is the approximate number of keys, and affects
// only speed: if it is large, one range tombstone removes all the keys from the cache of recent writes.
func (b *batch) deleteNow(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, estimate int) error {
	b.expect(estimate, 0)
	tombstone := estimate >= b.m.limits.tombstoneKeys
	if tombstone {
		b.newTombstones = append(b.newTombstones, pending.RangeTombstone{Key: bytes.Clone(r.Key), End: bytes.Clone(r.RangeEnd), Revision: b.meta.Revision + 1})
	}
	return b.Src.Scan(r.Key, r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		rec, err := i.HeadOr(r.PrevKv && !b.answer.Over)
		if err != nil {
			return false, err
		}
		if err := b.deleteOne(r, resp, b.Keys.Clone(i.Key), rec); err != nil {
			return false, err
		}
		change := b.Changes[len(b.Changes)-1]
		change.Forgotten = tombstone
		change.Was = b.Records.One() // spares the features a lookup of the deleted record
		*change.Was = rec.WithoutValue()
		final := b.deferred.single && capability.LargeDeletes.In(b.roster) // nothing can refuse such a delete any more
		if final && b.unwrittenBytes() > b.m.limits.batchRowBytes {
			return true, b.spill()
		}
		return true, nil
	})
}

// deleteOne deletes a key that exists with the record rec, and adds it to the response.
func (b *batch) deleteOne(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, key []byte, rec *stored.Record) error {
	// Below cluster version 6, a delete is refused only when the command has exactly as many changes as the limit. Puts can take
	// the command past that number, and then the limit has no effect. This quirk stays, because old log entries must give the
	// same result as before.
	if len(b.Changes) == b.m.limits.deleteKeys && !capability.LargeDeletes.In(b.roster) {
		return errTooManyKeys(b.m.limits.deleteKeys)
	}
	if r.PrevKv {
		if err := b.addPrevious(resp, key, rec); err != nil {
			return err
		}
	}
	resp.Deleted++
	return b.remove(key, rec, false)
}

// addPrevious adds the last state of a deleted key to the response, unless the results have become too large.
func (b *batch) addPrevious(resp *kvpb.DeleteRangeResponse, key []byte, rec *stored.Record) error {
	b.answer.Take(len(key) + int(rec.Size) + rec.RevMeta.TextBytes() + feature.KeyOverheadBytes)
	if b.answer.Over {
		return nil
	}
	kv, err := b.Src.KeyValue(key, rec, true)
	resp.PrevKvs = append(resp.PrevKvs, kv)
	return err
}

// errRewriteTooLarge refuses a large delete in a transaction that may put and delete the same key. Such a delete cannot be
// deferred, because commitInParts relies on each key changing only once.
func errRewriteTooLarge(limit int) *api.Error {
	return api.Errorf(api.KindTooLarge, "a transaction that puts and deletes the same key can change at most %d keys: delete the range first", limit)
}
