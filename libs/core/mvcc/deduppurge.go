package mvcc

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/store"
)

// mayHaveValues reports whether the slot's body can contain values of keys.
func (s *slot) mayHaveValues() bool {
	return !s.plain && !s.brief && !s.omitted && (s.outcome == outcomePut || s.outcome == outcomeDelete || s.outcome == outcomeTxn)
}

// purgeReplies removes the results from remembered replies that have values of a purged range.
// A command that is repeated then gets its outcome alone, as if the results had been too large.
// It runs after the purge's own id has been remembered, which may delete records.
func (d *dedupWriter) purgeReplies(r *kvpb.PurgeRequest, replies *replyIndex) error {
	if d.len() == 0 {
		return nil
	}
	records, err := replies.find(d.dedup, d.src.view, r)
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

func (d *dedupWriter) purgeRecord(first uint64, r *kvpb.PurgeRequest) error {
	rest, err := d.record(d.src.view, first)
	var slots []byte
	changed := false
	for number := first; err == nil && len(rest) > 0; number++ {
		var s slot
		if s, rest, err = cutSlot(rest); err == nil && s.mayHaveValues() {
			err = s.purge(r)
			if changed = changed || s.omitted; s.omitted && number >= d.tail {
				d.digest.purgedReply(number)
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
		key := appendSlotKey(nil, first)
		d.out.muts = append(d.out.muts, store.Mutation{Key: key, Value: appendSlotRecord(nil, key, slotFormatBrief, slots), TS: d.src.ts})
		d.fresh[first] = slots
	}
	return nil
}

// purge omits the slot's results if they have a value of the range. Its counted size stays.
func (s *slot) purge(r *kvpb.PurgeRequest) error {
	res, err := s.result(nil)
	if err != nil || !hasValues(res.Response, r) {
		return err
	}
	s.omitted = true
	s.body, err = proto.Marshal(withoutResults(res.Response))
	return err
}

func hasValues(resp proto.Message, r *kvpb.PurgeRequest) bool {
	return anyValue(resp, func(key []byte) bool { return contains(r.Key, r.RangeEnd, key) })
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
func (d *digest) purgedReply(number uint64) {
	d.buf = append(d.buf, 'Q')
	d.words(number)
}
