package wire

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// marshal is proto.Marshal, and faster for long pages of keys or of a bucket's entries.
func marshal(resp proto.Message) ([]byte, error) {
	if page, ok := resp.(*kvpb.RangeResponse); ok && len(page.Kvs) >= protoparts.LongList {
		return marshalRange(page), nil
	}
	if page, ok := resp.(*kvpb.BucketEntriesResponse); ok && len(page.Entries) >= protoparts.LongList {
		return marshalEntries(page), nil
	}
	return proto.Marshal(resp)
}

// marshalRange encodes a page with the field numbers of kv.proto.
func marshalRange(page *kvpb.RangeResponse) []byte {
	var b protoparts.Builder
	b.AddEncoded(protoparts.AppendInt(nil, 1, page.Revision))
	element := protoparts.KeyValue{ValueField: 2}
	for _, kv := range page.Kvs {
		element.Before = protoparts.AppendBytes(element.Before[:0], 1, kv.Key)
		element.Value = kv.Value
		element.After = appendMetadata(element.After[:0], kv)
		b.Add(2, &element)
	}
	b.AddEncoded(protoparts.AppendBool(nil, 3, page.More))
	b.AddEncoded(protoparts.AppendInt(nil, 4, page.Count))
	return bytes.Join(b.Parts(), nil) // unlike make, it does not clear the memory first
}

// appendMetadata appends the fields of a key-value that follow its value.
func appendMetadata(b []byte, kv *kvpb.KeyValue) []byte {
	b = protoparts.AppendInt(b, 3, kv.CreateRevision)
	b = protoparts.AppendInt(b, 4, kv.ModRevision)
	b = protoparts.AppendInt(b, 5, kv.Version)
	b = protoparts.AppendInt(b, 6, kv.Lease)
	b = protoparts.AppendInt(b, 7, kv.TtlMillis)
	b = protoparts.AppendInt(b, 8, kv.TimeNanos)
	b = protoparts.AppendBytes(b, 9, kv.Author)
	b = protoparts.AppendBytes(b, 10, kv.Note)
	b = protoparts.AppendBool(b, 11, kv.BucketOwned)
	b = protoparts.AppendInt(b, 12, kv.OwnTtlMillis)
	return protoparts.AppendBool(b, 13, kv.Folder)
}
