package mvcc

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// randomLiveLimits range from a cache that keeps almost nothing to one that evicts nothing.
func randomLiveLimits(rng *rand.Rand) livekeys.Limits {
	return livekeys.Limits{SpanKeys: 2 + rng.IntN(12), Bytes: 1 << (9 + rng.IntN(9)), LogBytes: 1 << (7 + rng.IntN(10))}
}

// flakyState fails the next Write when told to, after storing a part of it.
type flakyState struct {
	store.State
	fail bool
}

func (s *flakyState) Write(muts []store.Mutation) error {
	if !s.fail {
		return s.State.Write(muts)
	}
	s.fail = false
	return errors.Join(s.State.Write(muts[:len(muts)/2]), errors.New("injected"))
}

// TestLiveKeysAgainstModel compares concurrent readers of new and old Published states with the
// model, while entries are applied, writes fail, and snapshots replace the state.
func TestLiveKeysAgainstModel(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 9)), revision: 1, keys: contenderKeys(40), bulk: 60}
			h := newHistory(t, g, 60)
			st := &flakyState{State: memstore.New(nil).State()}
			m := h.reopen(t, st, 0)
			published := []*Published{m.Published()}
			for index := 0; index < len(h.entries); index = int(m.Published().Index) {
				batch := h.entries[index:min(len(h.entries), index+1+g.IntN(3))]
				var readers sync.WaitGroup
				for _, p := range []*Published{m.Published(), published[max(0, len(published)-1-g.IntN(5))]} {
					readers.Go(h.rangeChecker(t, p))
				}
				fails := g.chance(10)
				st.fail = fails
				applied, err := m.Apply(batch)
				readers.Wait()
				if fails != (err != nil) {
					t.Fatalf("the write fails: %v, but Apply returns %v", fails, err)
				}
				h.rangeChecker(t, m.Published())()
				if fails {
					m = h.reopen(t, st, uint64(index))
					continue
				}
				for i := range batch {
					h.sameResults(t, index+i, applied.Results[i])
				}
				published = append(published, m.Published())
				if g.chance(10) {
					st = &flakyState{State: snapshotOf(t, m)}
					m = h.reopen(t, st, m.Published().Index)
				}
			}
		})
	}
}

func (h *history) reopen(t *testing.T, st store.State, index uint64) *Machine {
	t.Helper()
	l := h.limits
	l.live = randomLiveLimits(h.g.Rand)
	m, err := open(st, index, l)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func snapshotOf(t *testing.T, m *Machine) store.State {
	t.Helper()
	view, err := m.st.Read(m.Published().TS)
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	to := memstore.New(nil).State()
	if err := view.Versions(func(mut store.Mutation) error { return to.Write([]store.Mutation{mut}) }); err != nil {
		t.Fatal(err)
	}
	return to
}

// rangeChecker draws random ranges, and returns a function that checks them in any goroutine.
func (h *history) rangeChecker(t *testing.T, p *Published) func() {
	h.g.revision = p.Revision
	wants := map[*kvpb.RangeRequest]*kvpb.RangeResponse{}
	for range 8 {
		r := h.g.ranges()
		if want, err := h.model.rangeOf(r, h.model.states[p.Revision], p.Revision, p.Compacted); err == nil {
			wants[r] = want
		}
	}
	return func() {
		for r, want := range wants {
			if got, err := p.Range(r); err != nil || !proto.Equal(got, want) {
				t.Errorf("at entry %d: range %v:\n got %v %v\nwant %v", p.Index, r, got, err, want)
			}
		}
	}
}

// A loader writes keys without reporting changes, so it must not cache ranges.
func TestLoaderCountsEveryPage(t *testing.T) {
	l, err := NewLoader(memstore.New(nil).State(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, key := range []string{"a", "b", "c"} {
		kv := &kvpb.KeyValue{Key: []byte(key), CreateRevision: 2, ModRevision: 2, Version: 1}
		if err := l.Add(&kvpb.BackupPage{Revision: 2, Count: 3, Kvs: []*kvpb.KeyValue{kv}}); err != nil {
			t.Fatal(err)
		}
		if n, err := l.Keys(); err != nil || n != int64(i+1) {
			t.Errorf("%d keys after page %d: %v", n, i+1, err)
		}
	}
}

// TestCostOfRanges: a range that was read before takes one Get per record and no Scan, which is the
// only operation that visits old versions and tombstones. That stays so while the range changes.
func TestCostOfRanges(t *testing.T) {
	const live = 500
	key, end := []byte("k/"), []byte("k0")
	waiter := &kvpb.RangeRequest{Key: key, RangeEnd: end, Limit: 1, SortTarget: kvpb.RangeRequest_CREATE, KeysOnly: true}
	for name, c := range map[string]struct {
		r           *kvpb.RangeRequest
		logged      bool
		behind      int64 // revisions
		gets, scans int
	}{
		"list":       {r: &kvpb.RangeRequest{Key: key, RangeEnd: end}, gets: live},
		"page":       {r: &kvpb.RangeRequest{Key: key, RangeEnd: end, Limit: 10}, gets: 10},
		"descending": {r: &kvpb.RangeRequest{Key: key, RangeEnd: end, Limit: 10, SortOrder: kvpb.RangeRequest_DESCEND}, gets: 10},
		"count":      {r: &kvpb.RangeRequest{Key: key, RangeEnd: end, CountOnly: true}},
		// The scan finds the revision's change record.
		"page at a recent revision": {r: &kvpb.RangeRequest{Key: key, RangeEnd: end, Limit: 10}, behind: 20, gets: 10, scans: 1},
		"etcd's lock":               {r: waiter, logged: true, gets: live},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			oldest, next := 0, 0
			create := func() *command.Command {
				next++
				return putCommand(fmt.Sprintf("k/%06d", next-1), nil)
			}
			churn := func(n int) {
				for range n {
					f.apply(create(), putCommand(fmt.Sprintf("k/%06d", next-1), []byte("again")), deleteCommand(fmt.Sprintf("k/%06d", oldest), ""))
					oldest++
				}
			}
			for range live {
				f.apply(create())
			}
			churn(live)
			st := &countingState{State: f.st}
			var err error
			if f.Machine, err = Open(st, f.Published().Index); err != nil { // with an empty cache
				t.Fatal(err)
			}
			if _, err := f.Published().Range(&kvpb.RangeRequest{Key: key, RangeEnd: end}); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				churn(live / 2)
				r := proto.CloneOf(c.r)
				if c.behind > 0 {
					r.Revision = f.Published().Revision - 3*c.behind
				}
				st.gets, st.scans = 0, 0
				var got *kvpb.RangeResponse
				if c.logged {
					txn := &kvpb.TxnRequest{Success: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Range{Range: r}}}}
					got = f.apply(&command.Command{Op: &command.Command_Txn{Txn: txn}}).Results[0][0].Response.(*kvpb.TxnResponse).Responses[0].GetRange()
				} else if got, err = f.Published().Range(r); err != nil {
					t.Fatal(err)
				}
				if have, want := []int{int(got.Count), st.gets, st.scans}, []int{live, c.gets, c.scans}; !slices.Equal(have, want) {
					t.Errorf("count, gets and scans are %v, want %v", have, want)
				}
			}
		})
	}
}
