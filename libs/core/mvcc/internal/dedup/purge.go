package dedup

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// mayHaveValues reports whether the slot's body can contain values of keys.
func (s *slot) mayHaveValues() bool {
	return !s.plain && !s.brief && !s.omitted && (s.outcome == outcomePut || s.outcome == outcomeDelete || s.outcome == outcomeTxn)
}

// PurgeReplies removes the results from remembered replies that have values of a purged range.
// A command that is repeated then gets its outcome alone, as if the results had been too large.
// It runs after the purge's own id has been remembered, which may delete records.
func (d *Writer) PurgeReplies(r *feature.Purged) error {
	if d.len() == 0 {
		return nil
	}
	records, err := d.index.find(d.Window, d.src.View, r)
	if err != nil {
		return err
	}
	// The oldest record can also have slots that are no longer in the window.
	records = append(records, d.tail-uint64(d.at(d.tail).place))
	slices.Sort(records)
	for _, first := range slices.Compact(records) {
		if err := d.purgeRecord(first, r); err != nil {
			return err
		}
	}
	return nil
}

func (d *Writer) purgeRecord(first uint64, r *feature.Purged) error {
	rest, err := d.record(d.src.View, first)
	var slots []byte
	changed := false
	for number := first; err == nil && len(rest) > 0; number++ {
		var s slot
		if s, rest, err = cutSlot(rest); err == nil && s.mayHaveValues() {
			err = s.purge(r)
			changed = changed || s.omitted
			if s.omitted && number >= d.tail {
				d.purgedReply(number)
			}
		}
		slots = appendSlot(slots, &s)
	}
	switch {
	case err != nil || !changed:
		return err
	case d.open.count > 0 && d.open.first == first:
		d.open.data = slots
	default:
		key := stored.AppendSlotKey(nil, first)
		d.out.Muts = append(d.out.Muts, store.Mutation{Key: key, Value: appendSlotRecord(nil, key, slotFormatBrief, slots), TS: d.src.TS})
		d.fresh[first] = slots
	}
	return nil
}

// purge omits the slot's results if they have a value of the range. Its counted size stays.
func (s *slot) purge(r *feature.Purged) error {
	res, err := s.result(nil)
	if err != nil || !hasValues(res.Response, r) {
		return err
	}
	s.omitted = true
	s.body, err = proto.Marshal(WithoutResults(res.Response))
	return err
}

func hasValues(resp proto.Message, r *feature.Purged) bool {
	return anyValue(resp, r.Contains)
}

// anyValue reports whether fn is true for a key whose value is in a reply.
func anyValue(resp proto.Message, fn func(key []byte) bool) bool {
	some := func(kvs ...*kvpb.KeyValue) bool {
		return slices.ContainsFunc(kvs, func(kv *kvpb.KeyValue) bool { return len(kv.GetValue()) > 0 && fn(kv.Key) })
	}
	switch resp := resp.(type) {
	case *kvpb.PutResponse:
		return some(resp.GetPrevKv())
	case *kvpb.DeleteRangeResponse:
		return some(resp.GetPrevKvs()...)
	case *kvpb.TxnResponse:
		return slices.ContainsFunc(resp.GetResponses(), func(op *kvpb.ResponseOp) bool {
			return some(op.GetRange().GetKvs()...) || anyValue(op.GetPut(), fn) || anyValue(op.GetDeleteRange(), fn) || anyValue(op.GetTxn(), fn)
		})
	}
	return false
}

// purgedReply adds that a remembered reply has lost its results:
//
//	'Q' | number 8
func (d *Writer) purgedReply(number uint64) { d.digest.Tagged('Q', int64(number)) }
