package wire

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// If this test fails, add the new field to marshalRange and to FuzzMarshalRange.
func TestMarshalRangeKnowsEveryField(t *testing.T) {
	must.Equal(t, new(kvpb.KeyValue).ProtoReflect().Descriptor().Fields().Len(), 13)
	must.Equal(t, new(kvpb.RangeResponse).ProtoReflect().Descriptor().Fields().Len(), 4)
}

func FuzzMarshalRange(f *testing.F) {
	f.Add([]byte("/key"), "note", uint16(0), int64(0), uint16(0))
	f.Add([]byte{}, "", uint16(400), int64(-1), uint16(0x5555))
	f.Add([]byte{0xff, 0}, "é", uint16(20_000), int64(1)<<40, uint16(0xffff))
	f.Fuzz(func(t *testing.T, key []byte, text string, valueBytes uint16, number int64, present uint16) {
		text = strings.ToValidUTF8(text, "?")
		// Each bit of present selects a field, and each field has a value of its own.
		has := func(field int) bool { return present>>field&1 == 1 }
		numberOf := func(field int) int64 {
			if !has(field) {
				return 0
			}
			return number + int64(field)
		}
		page := &kvpb.RangeResponse{Revision: numberOf(0), More: has(1), Count: numberOf(2)}
		for i := range protoparts.LongList {
			page.Kvs = append(page.Kvs, &kvpb.KeyValue{
				Key: key, Value: bytes.Repeat([]byte{byte(i)}, int(valueBytes)*i/64),
				CreateRevision: numberOf(3), ModRevision: numberOf(4), Version: numberOf(5), Lease: numberOf(6),
				TtlMillis: numberOf(7), TimeNanos: numberOf(8), Author: text, Note: text + text,
				BucketOwned: has(11), OwnTtlMillis: numberOf(12), Folder: has(13),
			})
			present = present<<1 | present>>15
		}
		want, err := proto.Marshal(page)
		must.OK(t, err)
		got, err := marshal(page)
		must.OK(t, err)
		must.Equal(t, bytes.Equal(got, want), true)
	})
}
