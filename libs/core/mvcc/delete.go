package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/roster"
)

func (b *batch) DeleteRange(r *kvpb.DeleteRangeRequest) (*kvpb.DeleteRangeResponse, error) {
	resp := &kvpb.DeleteRangeResponse{}
	if len(r.RangeEnd) > 0 {
		if err := b.deleteKeys(r, resp); err != nil {
			return nil, err
		}
	} else if rec, exists, err := b.Src.HeadOr(r.Key, r.PrevKv); err != nil {
		return nil, err
	} else if exists {
		if err := b.deleteOne(r, resp, r.Key, &rec); err != nil {
			return nil, err
		}
	}
	resp.Revision = b.CurrentRevision()
	return resp, nil
}

// deleteKeys deletes a range. If that may be large, it counts the keys first, to refuse or defer it.
func (b *batch) deleteKeys(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse) error {
	about, err := b.Src.About(r.Key, r.RangeEnd)
	if err != nil {
		return err
	}
	l, deferring := &b.m.limits, b.roster.GetVersion() >= roster.Version6 && !b.rewrites
	room := l.deleteKeys - len(b.Changes)
	if deferring {
		room = min(l.large.entryChanges-b.entryChanges, l.large.keys) - b.changed()
	}
	if atMost := about + b.Src.FirstSegmentKeys(r.Key) + len(b.Src.Overlay.All); atMost > room {
		var n int64 // finding a range empty is cheaper than counting it
		err := b.Src.Scan(r.Key, r.RangeEnd, false, func(*stored.Item) (_ bool, err error) {
			n, err = b.Src.Count(r.Key, r.RangeEnd)
			return false, err
		})
		about = int(n)
		switch {
		case err != nil || n == 0:
			return err
		case about > room && deferring:
			return b.deleteLater(r, resp, about)
		case about > room && b.rewrites:
			return errRewriteTooLarge(l.deleteKeys)
		case about > room && room >= 0: // see deleteOne
			return errTooManyKeys(l.deleteKeys)
		}
	}
	return b.deleteNow(r, resp, about)
}

func errTooManyKeys(limit int) *api.Error {
	return api.Errorf(api.KindTooLarge, "the range has more than %d keys to delete: delete it in parts", limit)
}

// deleteNow deletes a range of about so many keys.
func (b *batch) deleteNow(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, about int) error {
	b.expect(about, 0)
	tombstone := about >= b.m.limits.tombstoneKeys
	if tombstone {
		b.newTombstones = append(b.newTombstones, pending.RangeTombstone{Key: bytes.Clone(r.Key), End: bytes.Clone(r.RangeEnd), Revision: b.meta.Revision + 1})
	}
	return b.Src.Scan(r.Key, r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		rec, err := i.HeadOr(r.PrevKv && !b.answer.Over)
		if err == nil {
			err = b.deleteOne(r, resp, b.Arena.Clone(i.Key), rec)
		}
		if err == nil {
			v := b.Changes[len(b.Changes)-1]
			v.Forgotten, v.Was = tombstone, b.Records.One()
			*v.Was = rec.WithoutValue()
		}
		return true, err
	})
}

func (b *batch) deleteOne(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, key []byte, rec *stored.Record) error {
	// Puts can pass this limit, and then it has no effect. Entries below version 6 keep that meaning.
	if len(b.Changes) == b.m.limits.deleteKeys && b.roster.GetVersion() < roster.Version6 {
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

// addPrevious adds a deleted key to the results, if they still fit.
func (b *batch) addPrevious(resp *kvpb.DeleteRangeResponse, key []byte, rec *stored.Record) error {
	b.answer.Take(len(key) + int(rec.Size) + rec.RevMeta.TextBytes() + feature.KeyOverheadBytes)
	if b.answer.Over {
		return nil
	}
	kv, err := b.Src.KeyValue(key, rec, true)
	resp.PrevKvs = append(resp.PrevKvs, kv)
	return err
}

// errRewriteTooLarge refuses a large delete in a transaction that may rewrite. Such a delete cannot be
// deferred, because the parts of a deferred delete rely on each key changing once.
func errRewriteTooLarge(limit int) *api.Error {
	return api.Errorf(api.KindTooLarge, "a transaction that puts and deletes the same key can change at most %d keys: delete the range first", limit)
}
