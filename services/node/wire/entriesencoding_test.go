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

// If this test fails, add the new field to marshalEntries and to FuzzMarshalEntries.
func TestMarshalEntriesKnowsEveryField(t *testing.T) {
	must.Equal(t, new(kvpb.Event).ProtoReflect().Descriptor().Fields().Len(), 7)
	must.Equal(t, new(kvpb.BucketEntry).ProtoReflect().Descriptor().Fields().Len(), 2)
	must.Equal(t, new(kvpb.BucketEntriesResponse).ProtoReflect().Descriptor().Fields().Len(), 5)
}

func FuzzMarshalEntries(f *testing.F) {
	f.Add([]byte("/b/key"), "note", uint16(64), int64(0), uint16(0))
	f.Add([]byte{}, "", uint16(400), int64(-1), uint16(0x5555))
	f.Add([]byte{0xff, 0}, "é", uint16(20_000), int64(1)<<40, uint16(0xffff))
	f.Fuzz(func(t *testing.T, key []byte, text string, valueBytes uint16, number int64, present uint16) {
		text = strings.ToValidUTF8(text, "?")
		// Each bit of present selects a field, and each field has a value of its own.
		bit := func(field int) int64 { return int64(present >> field & 1) }
		numberOf := func(field int) int64 { return bit(field) * (number + int64(field)) }
		page := &kvpb.BucketEntriesResponse{Revision: numberOf(0), More: bit(1) == 1, Count: numberOf(2), BucketId: uint64(numberOf(3))}
		for i := range protoparts.LongList {
			kv := &kvpb.KeyValue{
				Key: key, Value: bytes.Repeat([]byte{byte(i)}, int(valueBytes)*i/64), ModRevision: numberOf(4), TimeNanos: numberOf(5), Note: text,
			}
			page.Entries = append(page.Entries, &kvpb.BucketEntry{ValueBytes: numberOf(6), Event: &kvpb.Event{
				Type: kvpb.Event_Type(bit(7)), Kv: kv, Sub: numberOf(8), Last: bit(9) == 1, Expired: bit(10) == 1, Purged: bit(11) == 1,
			}})
			present = present<<1 | present>>15
		}
		must.Equal(t, bytes.Equal(must.In(t).Get(marshal(page)), must.In(t).Get(proto.Marshal(page))), true)
	})
}
