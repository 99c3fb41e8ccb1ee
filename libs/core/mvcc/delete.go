package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/roster"
)

func (b *batch) deleteRange(r *kvpb.DeleteRangeRequest) (*kvpb.DeleteRangeResponse, error) {
	resp := &kvpb.DeleteRangeResponse{}
	if len(r.RangeEnd) > 0 {
		if err := b.deleteKeys(r, resp); err != nil {
			return nil, err
		}
	} else if rec, exists, err := b.src.headOr(r.Key, r.PrevKv); err != nil {
		return nil, err
	} else if exists {
		if err := b.deleteOne(r, resp, r.Key, &rec); err != nil {
			return nil, err
		}
	}
	resp.Revision = b.currentRevision()
	return resp, nil
}

// deleteKeys deletes a range. If that may be large, it counts the keys first, to refuse or defer it.
func (b *batch) deleteKeys(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse) error {
	about, err := b.src.about(r.Key, r.RangeEnd)
	if err != nil {
		return err
	}
	l, deferring := &b.m.limits, b.roster.GetVersion() >= roster.Version6 && !b.rewrites
	room := l.deleteKeys - len(b.changes)
	if deferring {
		room = min(l.large.entryChanges-b.entryChanges, l.large.keys) - b.changed()
	}
	if atMost := about + b.src.firstSegmentKeys(r.Key) + len(b.src.over.all); atMost > room {
		var n int64 // finding a range empty is cheaper than counting it
		err := b.src.scan(r.Key, r.RangeEnd, false, func(*item) (_ bool, err error) {
			n, err = b.src.count(r.Key, r.RangeEnd)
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

// firstSegmentKeys is the number of keys in the segment of a key, before the batch.
func (s *source) firstSegmentKeys(key []byte) (n int) {
	s.segments.Descend(&segment{first: string(key)}, func(g *segment) bool {
		n = int(g.keys)
		return false
	})
	return n
}

func errTooManyKeys(limit int) *api.Error {
	return api.Errorf(api.KindTooLarge, "the range has more than %d keys to delete: delete it in parts", limit)
}

// deleteNow deletes a range of about so many keys.
func (b *batch) deleteNow(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, about int) error {
	b.expect(about, 0)
	tombstone := about >= b.m.limits.tombstoneKeys
	if tombstone {
		b.newTombstones = append(b.newTombstones, rangeTombstone{bytes.Clone(r.Key), bytes.Clone(r.RangeEnd), b.meta.revision + 1})
	}
	return b.src.scan(r.Key, r.RangeEnd, false, func(i *item) (bool, error) {
		rec, err := i.headOr(r.PrevKv && !b.answer.over)
		if err == nil {
			err = b.deleteOne(r, resp, b.arena.clone(i.key), rec)
		}
		if err == nil {
			v := b.changes[len(b.changes)-1]
			v.forgotten, v.was = tombstone, b.records.one()
			*v.was = rec.withoutValue()
		}
		return true, err
	})
}

// withoutValue returns a copy of the record that has no value.
func (r *record) withoutValue() record {
	head := *r
	head.value, head.lent = nil, false
	return head
}

func (b *batch) deleteOne(r *kvpb.DeleteRangeRequest, resp *kvpb.DeleteRangeResponse, key []byte, rec *record) error {
	// Puts can pass this limit, and then it has no effect. Entries below version 6 keep that meaning.
	if len(b.changes) == b.m.limits.deleteKeys && b.roster.GetVersion() < roster.Version6 {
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
func (b *batch) addPrevious(resp *kvpb.DeleteRangeResponse, key []byte, rec *record) error {
	b.answer.take(len(key) + int(rec.size) + rec.revMeta.textBytes() + kvOverheadBytes)
	if b.answer.over {
		return nil
	}
	kv, err := b.src.keyValue(key, rec, true)
	resp.PrevKvs = append(resp.PrevKvs, kv)
	return err
}
