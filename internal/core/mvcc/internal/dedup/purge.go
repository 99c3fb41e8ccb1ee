package dedup

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A purge promises that the purged values can no longer be read. But a remembered reply can contain values: the
// previous value of a put or a delete, the sum of an addition, or the results of a transaction's ranges. A client
// could read them by repeating its command. So a purge also rewrites the records with such replies. A rewritten
// reply keeps its outcome and loses all its results, like a reply that was too large to remember.
//
// For example, the window has the ids B, C and D, and A has been evicted. The reply to each id has the previous value
// of a key with the same name:
//
//	before                     'd' 0: A B                    'd' 2: C D
//	after a purge of key A     'd' 0: A(no results) B        'd' 2: C D
//	after a purge of key D     'd' 0: A(no results) B        'd' 2: C D(no results)
//
// In the example, no command can get the reply to A any more, because A has been evicted. But the reply's value was still stored,
// so the purge removes it too.

// mayHaveValues reports whether the slot's remembered reply can contain values of keys. A reply in the compact "plain" or "brief"
// encoding never does, nor does a reply whose results are omitted.
func (s *slot) mayHaveValues() bool {
	if s.plain || s.brief || s.omitted {
		return false
	}
	return s.outcome == outcomePut || s.outcome == outcomeDelete || s.outcome == outcomeTxn
}

// PurgeReplies removes the results from all stored replies that have a value of a purged key.
//
// The caller must first call Remember for the purge command's own message id. Remember may delete the oldest record, and a
// command must not both rewrite and delete a row.
func (d *Writer) PurgeReplies(purged *feature.Purged) error {
	if d.len() == 0 {
		return nil
	}
	records, err := d.index.find(d.Window, d.src.View, purged)
	if err != nil {
		return err
	}
	// The oldest record can begin with evicted slots, which the index does not cover, so it is always read.
	oldest := d.tail - uint64(d.at(d.tail).place)
	records = append(records, oldest)
	slices.Sort(records)
	for _, first := range slices.Compact(records) {
		if err := d.purgeRecord(first, purged); err != nil {
			return err
		}
	}
	return nil
}

// purgeRecord rewrites the record whose first slot has the number first, if one of its replies has a purged value. For each
// rewritten reply that has not been evicted, it adds this to the state's digest:
//
//	'Q' | number 8
//
// Evicted slots are not part of the replicated state, so they do not affect the digest.
func (d *Writer) purgeRecord(first uint64, purged *feature.Purged) error {
	rest, err := d.record(d.src.View, first)
	if err != nil {
		return err
	}
	var rewritten []byte
	changed := false
	for number := first; len(rest) > 0; number++ {
		var s slot
		s, rest, err = cutSlot(rest)
		if err != nil {
			return err
		}
		lostResults, err := s.purge(purged)
		if err != nil {
			return err
		}
		if lostResults && number >= d.tail {
			d.digest.Tagged('Q', int64(number))
		}
		changed = changed || lostResults
		rewritten = appendSlot(rewritten, &s)
	}
	if changed {
		d.replaceRecord(first, rewritten)
	}
	return nil
}

// replaceRecord replaces the encoded slots of the record whose first slot has the number first. The record of the current log
// entry has no row yet, so it is changed in memory, and CloseSlots writes it later.
func (d *Writer) replaceRecord(first uint64, slots []byte) {
	if d.open.count > 0 && d.open.first == first {
		d.open.data = slots
		return
	}
	key := stored.AppendSlotKey(nil, first)
	d.out.Muts = append(d.out.Muts, store.Mutation{Key: key, Value: appendSlotRecord(nil, key, slotFormatBrief, slots), TS: d.src.TS})
	d.fresh[first] = slots
}

// purge removes the results from the slot's reply if they contain a value of a purged key, and reports whether it did. The result
// of slot.counted stays the same, so a purge does not change when ids are evicted.
func (s *slot) purge(purged *feature.Purged) (lostResults bool, err error) {
	if !s.mayHaveValues() {
		return false, nil
	}
	reply, err := s.result(nil) // the command is needed only for the "brief" encoding, which has no values
	if err != nil || !anyValue(reply.Response, purged.Contains) {
		return false, err
	}
	s.omitted = true
	s.body, err = proto.Marshal(WithoutResults(reply.Response))
	return true, err
}

// anyValue calls fn with each key that has a non-empty value in a response, until fn returns true. It reports whether
// fn did.
func anyValue(resp proto.Message, fn func(key []byte) bool) bool {
	some := func(kvs ...*kvpb.KeyValue) bool {
		return slices.ContainsFunc(kvs, func(kv *kvpb.KeyValue) bool { return len(kv.GetValue()) > 0 && fn(kv.Key) })
	}
	switch resp := resp.(type) {
	case *kvpb.PutResponse:
		return some(resp.GetPrevKv(), resp.GetKv())
	case *kvpb.DeleteRangeResponse:
		return some(resp.GetPrevKvs()...)
	case *kvpb.TxnResponse:
		return slices.ContainsFunc(resp.GetResponses(), func(op *kvpb.ResponseOp) bool {
			return some(op.GetRange().GetKvs()...) || anyValue(op.GetPut(), fn) || anyValue(op.GetDeleteRange(), fn) || anyValue(op.GetTxn(), fn)
		})
	}
	return false
}
