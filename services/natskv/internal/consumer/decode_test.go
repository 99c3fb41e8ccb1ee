package consumer

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pageOf returns a page with puts and with every kind of marker.
func pageOf(entries int) *kvpb.BucketEntriesResponse {
	p := &kvpb.BucketEntriesResponse{Revision: 900, More: true, Count: 5000, BucketId: 1 << 63}
	for i := range int64(entries) {
		kv := &kvpb.KeyValue{Key: fmt.Appendf(nil, "/b/dir/key.%d", i), ModRevision: i + 2, TimeNanos: 1e18 + i, Version: 3, Author: "alice"}
		e := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: kv, Sub: i % 3, Expired: i%4 == 2, Purged: i%4 == 3}
		if i%4 == 0 {
			e.Type, kv.Value = kvpb.Event_PUT, make([]byte, i+1)
		}
		p.Entries = append(p.Entries, &kvpb.BucketEntry{Event: e, ValueBytes: i})
	}
	return p
}

func TestDecodePage(t *testing.T) {
	stored := pageOf(200)
	want := storedPage{more: true, revision: 900, count: 5000, bucketID: 1 << 63}
	for _, e := range stored.Entries {
		entry := jsapi.EntryOf("b", e.Event)
		entry.ValueBytes = e.ValueBytes
		want.entries = append(want.entries, &entry)
	}
	must.DeepEqual(t, must.In(t).Get(decodePage("b", must.In(t).Get(proto.Marshal(stored)))), want)
}

func TestDecodePageAllocatesOnlySubjects(t *testing.T) {
	const entries = 1000
	body := must.In(t).Get(proto.Marshal(pageOf(entries)))
	if n := testing.AllocsPerRun(3, func() { must.In(t).Get(decodePage("b", body)) }); n > entries+10 {
		t.Errorf("%v allocations for %d entries", n, entries)
	}
}

func FuzzDecodePage(f *testing.F) {
	body := must.In(f).Get(proto.Marshal(pageOf(4)))
	f.Add(body)
	f.Add(body[:len(body)/2])
	f.Add([]byte("\x12\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := decodePage("b", body)
		if err != nil {
			must.Equal(t, api.KindOf(err), api.KindInternal)
			return
		}
		var want kvpb.BucketEntriesResponse
		if proto.Unmarshal(body, &want) == nil {
			must.Equal(t, len(got.entries), len(want.Entries))
		}
	})
}
