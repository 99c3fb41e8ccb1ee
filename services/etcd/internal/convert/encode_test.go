package convert

import (
	"bytes"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// If this test fails, add the new field to encodeRange and to FuzzEncodeRange.
func TestEncodeRangeKnowsEveryField(t *testing.T) {
	must.Equal(t, new(mvccpb.KeyValue).ProtoReflect().Descriptor().Fields().Len(), 6)
	must.Equal(t, new(pb.RangeResponse).ProtoReflect().Descriptor().Fields().Len(), 4)
}

func FuzzEncodeRange(f *testing.F) {
	f.Add([]byte("/key"), uint16(0), int64(0), uint8(0))
	f.Add([]byte{}, uint16(400), int64(-1), uint8(0x55))
	f.Add([]byte{0xff, 0}, uint16(20_000), int64(1)<<40, uint8(0xff))
	f.Fuzz(func(t *testing.T, key []byte, valueBytes uint16, number int64, present uint8) {
		// Each bit of present selects a field, and each field has a value of its own.
		numberOf := func(field int) int64 { return int64(present>>field&1) * (number + int64(field)) }
		resp := &pb.RangeResponse{Header: RevisionHeader(numberOf(0)), More: numberOf(1) != 0, Count: numberOf(6)}
		for i := range protoparts.LongList {
			resp.Kvs = append(resp.Kvs, &mvccpb.KeyValue{
				Key: key, Value: bytes.Repeat([]byte{byte(i)}, int(valueBytes)*i/64),
				CreateRevision: numberOf(2), ModRevision: numberOf(3), Version: numberOf(4), Lease: numberOf(5),
			})
			present = present<<1 | present>>7
		}
		want, err := proto.Marshal(resp)
		must.OK(t, err)
		tracked, _, _, err := Track(resp)
		must.OK(t, err)
		tracked.Sent = func() {}
		for _, message := range []any{resp, tracked} {
			got, err := NewCodec().Marshal(message)
			must.OK(t, err)
			must.Equal(t, bytes.Equal(got.Materialize(), want), true)
		}
	})
}
