package badgerstore

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
)

// visitedState counts the versions and tombstones that scans visit.
type visitedState struct {
	store.State
	visits *int
}

type visitedView struct {
	store.View
	visits *int
}

type visitedIterator struct {
	store.Iterator
	visits *int
}

func (s visitedState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return visitedView{view, s.visits}, err
}

func (v visitedView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	return visitedIterator{v.View.Scan(lower, upper, reverse), v.visits}
}

func (it visitedIterator) Visited() int { return it.Iterator.(interface{ Visited() int }).Visited() }

func (it visitedIterator) Close() {
	*it.visits += it.Visited()
	it.Iterator.Close()
}

// A restarted node has empty caches, and gets many entries in one call of Apply. It must still scan
// deleted keys only once, or it is slower than the others and never catches up.
func TestCatchUpScansDeletedKeysOnce(t *testing.T) {
	const dead, rounds, large = 5000, 5, 10_001
	for name, revision := range map[string]func(restart int64, round int) int64{
		"newest":             func(int64, int) int64 { return 0 },
		"previous":           func(restart int64, round int) int64 { return restart + int64(round) - 1 },
		"before the restart": func(restart int64, _ int) int64 { return restart - 1 },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScaled(t)
			defer func() { ok(t, s.node.Close()) }()
			for range 3 {
				plainKeys(s, dead)
				s.entry(deleteAll)
			}
			s.each(rounds*large, `put { key: "/a/#" }`)
			s.reopen()
			var visits int
			m, err := mvcc.Open(visitedState{s.node.State(), &visits}, s.index)
			ok(t, err)
			var entries []mvcc.Entry
			for round := range rounds {
				read := fmt.Sprintf(`success { range { key: "/b/#" range_end: "/b0" limit: 1 sort_order: DESCEND revision: %d } }`, revision(m.Published().Revision, round))
				entries = append(entries, s.parse(fmt.Sprintf(`txn { success { delete_range { key: "/a/%07d" range_end: "/a/%07d" } } %s }`, round*large, (round+1)*large, times(20, read)))...)
			}
			_, err = m.Apply(entries)
			ok(t, err)
			// Each delete reads its keys twice. The dead keys have six versions, and may be read at three revisions.
			if limit := 2*rounds*large + 3*6*dead + 10_000; visits > limit || m.Published().Keys() > 0 {
				t.Errorf("%d visits, want at most %d; %d keys are left", visits, limit, m.Published().Keys())
			}
		})
	}
}
