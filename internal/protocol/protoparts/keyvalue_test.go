package protoparts

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestDecodeKeyValue(t *testing.T) {
	want := &kvpb.KeyValue{
		Key: []byte("k"), Value: []byte("v"), CreateRevision: 3, ModRevision: 4, Version: 5, Lease: -6, TtlMillis: 7, TimeNanos: 8,
		Author: "alice", Note: "note", BucketOwned: true, OwnTtlMillis: 12, Folder: true,
	}
	must.Equal(t, want.ProtoReflect().Descriptor().Fields().Len(), 13) // add a new field above, and to DecodeKeyValue
	var got kvpb.KeyValue
	must.OK(t, DecodeKeyValue(must.In(t).Get(proto.Marshal(want)), &got))
	want.Author, want.Note = "", ""
	must.Equal(t, proto.Equal(&got, want), true)

	must.OK(t, DecodeKeyValue(nil, &got))
	must.Equal(t, proto.Size(&got), 0)
}
