package badgerstore

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// countingState counts the operations of its views.
type countingState struct {
	store.State
	gets, scans int
}

type countingView struct {
	store.View
	s *countingState
}

func (s *countingState) Read(ts store.TS) (store.View, error) {
	v, err := s.State.Read(ts)
	return countingView{v, s}, err
}

func (v countingView) Get(key []byte) ([]byte, error) {
	v.s.gets++
	return v.View.Get(key)
}

func (v countingView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	v.s.scans++
	return v.View.Scan(lower, upper, reverse)
}

// TestAgedRangesAreScannedOnce: the second read of a range with old versions or tombstones takes a Get
// per key and no Scan. A range without them is scanned again, which is faster.
func TestAgedRangesAreScannedOnce(t *testing.T) {
	const live = 50
	for name, c := range map[string]struct {
		versions, deleted int
		flushed           bool
		gets, scans       int
	}{
		"fresh":               {versions: 1, flushed: true, scans: 1},
		"buffered versions":   {versions: 20, scans: 1},
		"versions":            {versions: 20, flushed: true, gets: live},
		"buffered tombstones": {versions: 1, deleted: 900, gets: live},
		"tombstones":          {versions: 1, deleted: 900, flushed: true, gets: live},
	} {
		for _, order := range []kvpb.RangeRequest_SortOrder{kvpb.RangeRequest_ASCEND, kvpb.RangeRequest_DESCEND} {
			t.Run(fmt.Sprint(name, "/", order), func(t *testing.T) {
				s := open(t, config(t.TempDir(), nil))
				m := loaded(t, s, live+c.deleted, (live+c.deleted)*c.versions, 10)
				index := m.Published().Index + 1
				remove := &kvpb.DeleteRangeRequest{Key: benchKey(live), RangeEnd: []byte{0}}
				_, err := m.Apply([]mvcc.Entry{{Index: index, Term: 1, Commands: []*command.Command{{Op: &command.Command_DeleteRange{DeleteRange: remove}}}}})
				ok(t, err)
				if c.flushed {
					ok(t, s.state.Flush())
				}
				st := &countingState{State: s.State()}
				m, err = mvcc.Open(st, index)
				ok(t, err)
				for range 2 {
					st.gets, st.scans = 0, 0
					got, err := m.Published().Range(&kvpb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0"), SortOrder: order})
					if err != nil || len(got.Kvs) != live {
						t.Fatalf("%d keys: %v", len(got.GetKvs()), err)
					}
				}
				if st.gets != c.gets || st.scans != c.scans {
					t.Errorf("%d gets and %d scans, want %d and %d", st.gets, st.scans, c.gets, c.scans)
				}
			})
		}
	}
}

// BenchmarkAged reads ranges of a store that has old versions and tombstones, and ranges of keys that
// were written once. It reports the CPU time of the reading thread.
func BenchmarkAged(b *testing.B) {
	m := newBulk(b)
	defer func() { m.node.Close() }()
	write := func(prefix string, keys, versions int) {
		var list []*command.Command
		for i := range keys * versions {
			put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "%s/%08d", prefix, i%keys), Value: make([]byte, 256)}
			list = append(list, &command.Command{Op: &command.Command_Put{Put: put}})
			if len(list) == 1000 || i == keys*versions-1 {
				m.apply(list...)
				list = nil
			}
		}
	}
	write("once", 10_000, 1)
	write("hot", 100, 3000)
	write("warm", 10_000, 30)
	for i := range 4 {
		prefix := fmt.Sprint("gone/", i)
		write(prefix, 50_000, 1)
		m.apply(&command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0")}}})
	}
	write("gone/live", 10, 1)
	m.reopen()
	ok(b, m.node.state.RebuildIndex()) // as a node does after enough reads
	write("warm", 1000, 1)             // the recent revisions
	for _, c := range []struct {
		name, prefix string
		r            *kvpb.RangeRequest
	}{
		{"once/page", "once", &kvpb.RangeRequest{Limit: 100}},
		{"once/all", "once", &kvpb.RangeRequest{}},
		{"hot/list", "hot", &kvpb.RangeRequest{}},
		{"hot/descending", "hot", &kvpb.RangeRequest{SortOrder: kvpb.RangeRequest_DESCEND}},
		{"warm/page", "warm", &kvpb.RangeRequest{Limit: 100}},
		{"warm/recent", "warm", &kvpb.RangeRequest{Limit: 100, Revision: m.m.Published().Revision - 10}},
		{"gone/list", "gone", &kvpb.RangeRequest{}},
		{"gone/count", "gone", &kvpb.RangeRequest{CountOnly: true}},
		{"gone/lock", "gone", &kvpb.RangeRequest{Limit: 1, SortTarget: kvpb.RangeRequest_CREATE}},
	} {
		b.Run(c.name, func(b *testing.B) {
			c.r.Key, c.r.RangeEnd = []byte(c.prefix+"/"), []byte(c.prefix+"0")
			read := func() {
				must.OK(b, must.Err(m.m.Published().Range(c.r)))
			}
			read()
			begin := threadTime(b)
			for b.Loop() {
				read()
			}
			b.ReportMetric(float64((threadTime(b)-begin).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}
