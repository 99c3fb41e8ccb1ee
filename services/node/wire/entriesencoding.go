package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// entryFieldsBytes is the usual size of an encoded entry's tags, lengths and numbers.
const entryFieldsBytes = 48

// marshalEntries encodes a page of a bucket's entries with the field numbers of bucket.proto and kv.proto. Each entry has an event
// with a key-value, and no previous key-value.
func marshalEntries(page *kvpb.BucketEntriesResponse) []byte {
	size := entryFieldsBytes
	for _, e := range page.Entries {
		kv := e.Event.Kv
		size += entryFieldsBytes + len(kv.Key) + len(kv.Value) + len(kv.Author) + len(kv.Note)
	}
	b := protoparts.AppendInt(make([]byte, 0, size), 1, page.Revision)
	var tail []byte
	for _, e := range page.Entries {
		event, kv := e.Event, e.Event.Kv
		// tail has what follows the value: the rest of the key-value, of the event, and of the entry.
		tail = appendMetadata(tail[:0], kv)
		kvBytes := sizeOfBytes(kv.Key) + sizeOfBytes(kv.Value)
		eventStart, kvEnd := 0, len(tail)
		if event.Type != kvpb.Event_PUT {
			eventStart = 1 + protowire.SizeVarint(uint64(event.Type))
		}
		tail = protoparts.AppendInt(tail, 4, event.Sub)
		tail = protoparts.AppendBool(tail, 5, event.Last)
		tail = protoparts.AppendBool(tail, 6, event.Expired)
		tail = protoparts.AppendBool(tail, 7, event.Purged)
		kvBytes += kvEnd
		eventEnd := len(tail)
		eventBytes := eventStart + 1 + protowire.SizeBytes(kvBytes) + eventEnd - kvEnd
		tail = protoparts.AppendInt(tail, 2, e.ValueBytes)

		b = protoparts.AppendLength(b, 2, 1+protowire.SizeBytes(eventBytes)+len(tail)-eventEnd)
		b = protoparts.AppendInt(protoparts.AppendLength(b, 1, eventBytes), 1, int64(event.Type))
		b = protoparts.AppendBytes(protoparts.AppendLength(b, 2, kvBytes), 1, kv.Key)
		b = append(protoparts.AppendBytes(b, 2, kv.Value), tail...)
	}
	b = protoparts.AppendBool(b, 3, page.More)
	b = protoparts.AppendInt(b, 4, page.Count)
	return protoparts.AppendInt(b, 5, int64(page.BucketId))
}

// sizeOfBytes returns what protoparts.AppendBytes appends for a field whose tag has one byte.
func sizeOfBytes(v []byte) int {
	if len(v) == 0 {
		return 0
	}
	return 1 + protowire.SizeBytes(len(v))
}
