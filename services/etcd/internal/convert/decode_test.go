package convert

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// FuzzPage decodes what a store may send as protobuf does, and refuses the rest.
func FuzzPage(f *testing.F) {
	seed, err := proto.Marshal(&kvpb.RangeResponse{Revision: 9, More: true, Count: 300, Kvs: []*kvpb.KeyValue{
		{Key: []byte("a"), Value: []byte("1"), CreateRevision: 3, ModRevision: 300, Version: 5, Lease: -6, TtlMillis: 7}, {Key: []byte("b")}, {}}})
	must.OK(f, err)
	f.Add(seed)
	f.Add(seed[:len(seed)-1])
	f.Add([]byte{0x2d, 1, 2, 3, 4}) // a field that is yet to come
	f.Fuzz(func(t *testing.T, b []byte) {
		want := new(kvpb.RangeResponse)
		valid := proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, want) == nil
		if _, err := DecodePage(b); valid && err != nil {
			t.Fatal(err)
		}
		b, err := proto.Marshal(want) // each field once and of its own kind
		if !valid || err != nil {
			return
		}
		got, err := DecodePage(b)
		if err != nil || got.More != want.More || got.Count != want.Count ||
			!proto.Equal(&pb.RangeResponse{Kvs: got.KVs}, &pb.RangeResponse{Kvs: keyValues(want.Kvs)}) {
			t.Fatalf("%v became %+v, %v", want, got, err)
		}
	})
}
