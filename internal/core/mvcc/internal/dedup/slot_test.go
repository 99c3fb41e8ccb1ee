package dedup

import (
	"errors"
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// someRequest is what someSlots answer.
var someRequest = &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{Success: []*kvpb.RequestOp{
	{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("k"), Value: []byte("v")}}},
	{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("k")}}},
}}}}

// someSlots are one plain, one of a transaction, and one that is brief.
func someSlots(t testing.TB) (slots []byte) {
	put := &kvpb.ResponseOp{Response: &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{Revision: 5, Kv: &kvpb.KeyValue{Key: []byte("k"), CreateRevision: 5, ModRevision: 5, Version: 1}}}}
	found := &kvpb.RangeResponse{Revision: 5, Count: 1, Kvs: []*kvpb.KeyValue{{Key: []byte("k"), Value: []byte("v"), CreateRevision: 5, ModRevision: 5, Version: 1}}}
	for i, res := range []Reply{
		{Response: &kvpb.PutResponse{Revision: 3, Kv: &kvpb.KeyValue{Key: []byte("k"), CreateRevision: 2, ModRevision: 3, Version: 2, Lease: -3}}, Revision: 3},
		{Response: &kvpb.TxnResponse{Revision: 4, Succeeded: true}, Revision: 4},
		{Response: &kvpb.TxnResponse{Revision: 5, Succeeded: true, Responses: []*kvpb.ResponseOp{put, {Response: &kvpb.ResponseOp_Range{Range: found}}}}, Revision: 5},
	} {
		s := slot{principal: "p", msgID: "id", hash: []byte("h")}
		if err := s.setResult(someRequest, &res, i == 2, 100, nil); err != nil || s.brief != (i == 2) {
			t.Fatal(err)
		}
		slots = appendSlot(slots, &s)
	}
	return slots
}

func FuzzSlots(f *testing.F) {
	key := stored.AppendSlotKey(nil, 3)
	f.Add(appendSlotRecord(nil, key, slotFormatBrief, someSlots(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		slots, err := decodeSlotRecord(key, resealed(key, b))
		for err == nil && len(slots) > 0 {
			var s slot
			if s, slots, err = cutSlot(slots); err != nil {
				break
			}
			again, rest, err := cutSlot(appendSlot(nil, &s))
			if err != nil || len(rest) > 0 || !reflect.DeepEqual(s, again) {
				t.Fatalf("%+v, then %+v %x %v", s, again, rest, err)
			}
			if res, err := s.result(someRequest); err != nil && !errors.Is(err, store.ErrCorrupt) || err == nil && res.Response == nil && res.Err == nil {
				t.Fatalf("result %+v %v", res, err)
			}
		}
	})
}

// resealed returns a copy of a record with a valid checksum, or nil if there is no room for one.
func resealed(key, b []byte) []byte {
	if len(b) < slotHeaderBytes {
		return nil
	}
	return appendSlotRecord(nil, key, b[4], b[slotHeaderBytes:])
}

// A flipped bit is corruption. A record of another program's format is refused, but not called corrupt.
func TestDamagedRecords(t *testing.T) {
	key := stored.AppendSlotKey(nil, 3)
	b := appendSlotRecord(nil, key, slotFormat, someSlots(t))
	if _, err := decodeSlotRecord(key, b); err != nil {
		t.Fatal(err)
	}
	for bit := range len(b) * 8 {
		b[bit/8] ^= 1 << (bit % 8)
		if _, err := decodeSlotRecord(key, b); !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("with bit %d flipped: %v", bit, err)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	if _, err := decodeSlotRecord(key, appendSlotRecord(nil, key, 100, nil)); err == nil || errors.Is(err, store.ErrCorrupt) {
		t.Errorf("format 100: %v", err)
	}
}
