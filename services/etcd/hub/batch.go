package hub

import (
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Batch is some events of whole revisions, as one or many watches get them.
type Batch struct {
	events []*kvpb.Event
	prev   bool // with the states before
	bytes  int  // about what they take

	encode sync.Once
	wire   []byte
	ends   []int // of each event in wire
}

func newBatch(events []*kvpb.Event, prev bool) *Batch {
	b := &Batch{events: events, prev: prev, bytes: messageBytes}
	for _, e := range events {
		b.bytes += eventBytes(e)
	}
	return b
}

// eventBytes is about what an event takes in memory.
func eventBytes(e *kvpb.Event) int {
	return messageBytes + e.Kv.DataBytes() + e.PrevKv.DataBytes()
}

func (b *Batch) first() int64 { return b.events[0].Kv.ModRevision }

// since is the part of a batch that begins with a revision; nil without any.
func (b *Batch) since(revision int64) *Batch {
	for i, e := range b.events {
		if e.Kv.ModRevision >= revision {
			return newBatch(b.events[i:], b.prev)
		}
	}
	return nil
}

// eventsField is the number of the events in etcd's WatchResponse.
const eventsField = 11

// Wire is the field `events` of etcd's WatchResponse, encoded once for all who
// get the batch: ends[i] is where event i ends in it.
func (b *Batch) Wire() (wire []byte, ends []int) {
	b.encode.Do(func() {
		b.ends = make([]int, len(b.events))
		b.wire = make([]byte, 0, b.bytes) // enough, but for states before that are not wanted
		for i, e := range b.events {
			b.wire = b.appendEvent(b.wire, e)
			b.ends[i] = len(b.wire)
		}
	})
	return b.wire, b.ends
}

// appendEvent writes an mvccpb.Event: type 1, kv 2, prev_kv 3.
func (b *Batch) appendEvent(to []byte, e *kvpb.Event) []byte {
	kv, prev := sizeKeyValue(e.Kv), 0
	size := sizeNumber(int64(e.Type)) + sizeBytes(kv)
	if b.prev && e.PrevKv != nil {
		prev = sizeKeyValue(e.PrevKv)
		size += sizeBytes(prev)
	}
	to = appendNumber(appendLength(to, eventsField, size), 1, int64(e.Type))
	to = appendKeyValue(appendLength(to, 2, kv), e.Kv)
	if prev > 0 {
		to = appendKeyValue(appendLength(to, 3, prev), e.PrevKv)
	}
	return to
}

func sizeKeyValue(kv *kvpb.KeyValue) int {
	return sizeBytes(len(kv.Key)) + sizeNumber(kv.CreateRevision) + sizeNumber(kv.ModRevision) +
		sizeNumber(kv.Version) + sizeBytes(len(kv.Value)) + sizeNumber(kv.Lease)
}

// appendKeyValue writes an mvccpb.KeyValue.
func appendKeyValue(to []byte, kv *kvpb.KeyValue) []byte {
	to = appendBytes(to, 1, kv.Key)
	to = appendNumber(to, 2, kv.CreateRevision)
	to = appendNumber(to, 3, kv.ModRevision)
	to = appendNumber(to, 4, kv.Version)
	to = appendBytes(to, 5, kv.Value)
	return appendNumber(to, 6, kv.Lease)
}

// A field that is zero or empty is left out; a tag takes a byte, as the numbers
// of all fields here are below 16.

func sizeNumber(n int64) int {
	if n == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(uint64(n))
}

func sizeBytes(n int) int {
	if n == 0 {
		return 0
	}
	return 1 + protowire.SizeBytes(n)
}

func appendNumber(to []byte, field protowire.Number, n int64) []byte {
	if n == 0 {
		return to
	}
	return protowire.AppendVarint(protowire.AppendTag(to, field, protowire.VarintType), uint64(n))
}

func appendBytes(to []byte, field protowire.Number, b []byte) []byte {
	if len(b) == 0 {
		return to
	}
	return append(appendLength(to, field, len(b)), b...)
}

func appendLength(to []byte, field protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(to, field, protowire.BytesType), uint64(size))
}
