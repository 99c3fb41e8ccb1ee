package kvpb_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var (
	aTxn = &kvpb.TxnRequest{
		Compare: []*kvpb.Compare{{Result: kvpb.Compare_GREATER, Target: kvpb.Compare_MOD, Key: []byte("k"), Number: -1, Value: []byte("v")}},
		Success: []*kvpb.RequestOp{
			{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte("k"), Value: []byte("v"), Lease: -7, PrevKv: true}}},
			{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("k"), KeysOnly: true}}},
		},
		Failure: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("k"), Serializable: true}}}},
	}
	aBatch = &kvpb.Batch{Parts: []*kvpb.BatchPart{
		{Subject: "kv.put.k", Headers: []string{"Kv-Lease", "", "é", "x"}, Body: []byte("v")}, {Body: []byte("\xff")}, {Subject: "kv.get.k"}, {},
	}}
)

// FuzzUnmarshal: what is read without protobuf is what protobuf would make of it.
func FuzzUnmarshal(f *testing.F) {
	for _, m := range []proto.Message{aTxn, aBatch, &kvpb.TxnRequest{Failure: []*kvpb.RequestOp{{}, {Request: &kvpb.RequestOp_Txn{Txn: aTxn}}}}} {
		b, err := proto.Marshal(m)
		must.OK(f, err)
		f.Add(b)
		f.Add(append(b, b...))
		f.Add(append(b, 0x78, 1))
		for i := range b {
			f.Add(b[:i])
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range []proto.Message{&kvpb.TxnRequest{}, &kvpb.Batch{}} {
			want := m.ProtoReflect().New().Interface()
			err, refused := kvpb.Unmarshal(b, m), proto.Unmarshal(b, want)
			if (err == nil) != (refused == nil) || err == nil && !proto.Equal(m, want) {
				t.Fatalf("%v %v, protobuf: %v %v", m, err, want, refused)
			}
		}
	})
}

// TestUnmarshalIsCheap: what clients send takes a piece of memory for each request.
func TestUnmarshalIsCheap(t *testing.T) {
	for _, c := range []struct {
		m, to  proto.Message
		pieces float64
	}{{aTxn, &kvpb.TxnRequest{}, 9}, {aBatch, &kvpb.Batch{}, 12}} {
		b, err := proto.Marshal(c.m)
		must.OK(t, err)
		n := testing.AllocsPerRun(100, func() {
			proto.Reset(c.to)
			must.OK(t, kvpb.Unmarshal(b, c.to))
		})
		if n > c.pieces {
			t.Errorf("%T takes %v pieces of memory", c.m, n)
		}
	}
}

// TestPutsKeepNoRequest: what a transaction puts stays in memory for longer than the rest.
func TestPutsKeepNoRequest(t *testing.T) {
	b, err := proto.Marshal(aTxn)
	must.OK(t, err)
	var txn kvpb.TxnRequest
	must.OK(t, kvpb.Unmarshal(b, &txn))
	clear(b)
	if put := txn.Success[0]; !proto.Equal(put, aTxn.Success[0]) {
		t.Errorf("the put is a part of the request: %v", put)
	}
}

func BenchmarkUnmarshal(b *testing.B) {
	data, err := proto.Marshal(aTxn)
	must.OK(b, err)
	b.ReportAllocs()
	for b.Loop() {
		must.OK(b, kvpb.Unmarshal(data, &kvpb.TxnRequest{}))
	}
}
