package mvcc

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The history is whole if two programs have split the same entries at different revisions.
func TestOverlappingChanges(t *testing.T) {
	for seed := range uint64(4) {
		both := memstore.New(nil).State()
		var p *packed
		written := map[string]bool{}
		for _, size := range []int{300 + 70*int(seed), 400} {
			p = newPacked(t, seed)
			p.limits.changeBytes = size
			p.apply(t, 4, 300)
			view, err := p.st.Read(p.Published().TS)
			if err != nil {
				t.Fatal(err)
			}
			err = view.Versions(func(m store.Mutation) error {
				if m.Key[0] == stored.PrefixChange && written[string(m.Key)] {
					return nil
				}
				written[string(m.Key)] = true
				return both.Write([]store.Mutation{m})
			})
			view.Close()
			if err != nil {
				t.Fatal(err)
			}
		}
		m, err := Open(both, p.meta.Index)
		if err != nil {
			t.Fatal(err)
		}
		for range 10 {
			p.check(t, m)
		}
		var got []*kvpb.Event
		for r := (&kvpb.VersionsRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 70}); ; {
			page, err := m.Published().Versions(r)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, page.Events...)
			if !page.More {
				break
			}
			last := got[len(got)-1]
			r.Before = &kvpb.Position{Revision: last.Kv.ModRevision, Sub: last.Sub}
		}
		slices.Reverse(got)
		if !slices.EqualFunc(got, p.events, func(a, b *kvpb.Event) bool { return a.Kv.ModRevision == b.Kv.ModRevision && a.Sub == b.Sub }) {
			t.Errorf("seed %d: %d versions differ from the %d events", seed, len(got), len(p.events))
		}
	}
}
