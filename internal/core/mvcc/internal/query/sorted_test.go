package query

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// sortWhole is what a sorted range is: everything, sorted, cut at the page's end.
func sortWhole(p *Page, all []*kvpb.KeyValue) {
	slices.SortStableFunc(all, func(a, b *kvpb.KeyValue) int {
		if p.r.SortOrder == kvpb.RangeRequest_DESCEND {
			a, b = b, a
		}
		ra, rb := stored.Record{Version: a.Version, Create: a.CreateRevision, Mod: a.ModRevision, Value: a.Value},
			stored.Record{Version: b.Version, Create: b.CreateRevision, Mod: b.ModRevision, Value: b.Value}
		return compareBy(p.r.SortTarget, &ra, &rb)
	})
	p.Resp.Count = int64(len(all))
	for _, kv := range all {
		if p.r.KeysOnly {
			kv.Value = nil
		}
		size := len(kv.Key) + len(kv.Value) + feature.KeyOverheadBytes
		p.cut = len(p.Resp.Kvs) > 0 && p.bytes+size > p.bytesMax
		if p.cut || p.limit > 0 && int64(len(p.Resp.Kvs)) == p.limit {
			p.Resp.More = true
			return
		}
		p.bytes += size
		p.Resp.Kvs = append(p.Resp.Kvs, kv)
	}
}

// However a page ends, and whoever asks, a log entry included, it is the beginning
// of the whole, sorted.
func TestSortedPageIsTheFirstOfAll(t *testing.T) {
	g := rand.New(rand.NewPCG(15, 2))
	b := pending.NewBatch(stored.Reader{}, nil, 0)
	put := func(n int, key string, value []byte) {
		b.Begin(store.At(1, n))
		rec := &stored.Record{Mod: int64(2 + n), Create: g.Int64N(20), Version: 1 + g.Int64N(5), Size: uint32(len(value)), Value: value}
		b.Write(&pending.Version{Key: []byte(key), TS: b.Src.TS, Rec: rec}, 0)
	}
	for n := range 150 {
		put(n, fmt.Sprint("k", g.IntN(60)), bytes.Repeat([]byte{byte('a' + g.IntN(3))}, g.IntN(200)))
	}
	put(150, "k", bytes.Repeat([]byte("b"), stored.ChunkBytes+1))
	st := memstore.New(nil).State()
	if err := st.Write(b.Muts); err != nil {
		t.Fatal(err)
	}
	view, err := st.Read(store.EndOf(1))
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	const segmentKeys = 128
	all, err := PageOf(pending.SourceOf(view), &kvpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, segmentKeys, api.MaxAnswerBytes, true)
	if err != nil || all.Resp.More || len(all.Resp.Kvs) < 50 {
		t.Fatal(err)
	}
	whole := all.Resp
	for range 500 {
		r := &kvpb.RangeRequest{
			Key: []byte("k"), RangeEnd: []byte("l"), KeysOnly: g.IntN(3) == 0, Limit: max(0, g.Int64N(40)-10),
			SortOrder: kvpb.RangeRequest_SortOrder(g.IntN(3)), SortTarget: kvpb.RangeRequest_SortTarget(1 + g.IntN(4)),
		}
		bytesMax := 1 + g.IntN(8000)
		want := &Page{r: r, Resp: &kvpb.RangeResponse{}, limit: r.Limit, bytesMax: bytesMax}
		sortWhole(want, proto.CloneOf(whole).Kvs)
		got, err := PageOf(pending.SourceOf(view), r, segmentKeys, bytesMax, g.IntN(2) == 0)
		if err != nil || !proto.Equal(got.Resp, want.Resp) || got.cut != want.cut || got.bytes != want.bytes {
			t.Fatalf("%v in %d bytes:\ngot  %d keys, cut %v, %d bytes, %v\nwant %d keys, cut %v, %d bytes",
				r, bytesMax, len(got.Resp.Kvs), got.cut, got.bytes, err, len(want.Resp.Kvs), want.cut, want.bytes)
		}
	}
}
