package hub

import (
	"bytes"
	"context"
	"sort"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Batch is some events of whole revisions, as one or many watches get them.
type Batch struct {
	events []*kvpb.Event
	prev   bool  // with the states before
	bytes  int   // about what they take
	last   int64 // the revision of the last one

	// A large revision has no events, but one of these:
	parts  [][]byte  // its encoding
	unread *revision // Send reads it

	// unsent counts the watches that have got parts and whose responses have not been sent.
	unsent *atomic.Int32

	encode sync.Once
	wire   []byte
	ends   []int // of each event in wire
}

func newBatch(events []*kvpb.Event, prev bool) *Batch {
	return &Batch{events: events, prev: prev, bytes: messageBytes + eventsBytes(events), last: events[len(events)-1].Kv.ModRevision}
}

func eventsBytes(events []*kvpb.Event) (n int) {
	for _, e := range events {
		n += eventBytes(e)
	}
	return n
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
		if b.parts != nil {
			b.wire = bytes.Join(b.parts, nil)
			for end := 0; end < len(b.wire); b.ends = append(b.ends, end) {
				_, _, n := protowire.ConsumeField(b.wire[end:])
				end += n
			}
			return
		}
		b.ends = make([]int, len(b.events))
		size := b.bytes
		if !b.prev {
			for _, e := range b.events {
				size -= e.PrevKv.DataBytes()
			}
		}
		b.wire = make([]byte, 0, size)
		for i, e := range b.events {
			b.wire = b.appendEvent(b.wire, e)
			b.ends[i] = len(b.wire)
		}
	})
	return b.wire, b.ends
}

// Send calls send with the field `events` of each WatchResponse, in pieces that must not be changed. If
// fragmentBytes is not 0, it makes fragments of less than that, or of one event. After an error, the
// stream must end.
func (b *Batch) Send(ctx context.Context, fragmentBytes int, send func(wire [][]byte, fragment bool) error) error {
	switch {
	case b.unread != nil:
		return b.unread.each(ctx, func(part *Batch, more bool) error { return part.fragments(fragmentBytes, more, send) })
	case b.parts != nil && fragmentBytes == 0:
		return send(b.parts, false)
	}
	return b.fragments(fragmentBytes, false, send)
}

// Counted reports whether the batch counts against the memory for large revisions. It does until Sent
// has been called for each Message that has it, or until it is garbage collected.
func (b *Batch) Counted() bool { return b.unsent != nil }

// Sent reports that the response for one Message with a Counted batch no longer needs its memory.
func (b *Batch) Sent() { b.unsent.Add(-1) }

// fragments is Send for events in memory. more says that their revision goes on.
func (b *Batch) fragments(size int, more bool, send func([][]byte, bool) error) error {
	wire, ends := b.Wire()
	for from := 0; len(ends) > 0; {
		n := len(ends)
		if size > 0 {
			n = max(1, sort.SearchInts(ends, from+size))
		}
		if err := send([][]byte{wire[from:ends[n-1]]}, more || n < len(ends)); err != nil {
			return err
		}
		from, ends = ends[n-1], ends[n:]
	}
	return nil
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
