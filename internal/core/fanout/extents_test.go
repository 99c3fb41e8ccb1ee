package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// snapshots returns the events of revisions from 2 on, and a small replica's snapshot after each event.
func snapshots(revisions ...[]string) (events []*kvpb.Event, after []*fanout.Snapshot) {
	r := fanout.NewLog(fanout.Limits{Prefixes: 8, WindowEvents: 256}, api.End(1))
	for i, keys := range revisions {
		for sub, key := range keys {
			e := put(key, int64(i)+2, int64(sub), sub == len(keys)-1)
			r.Add(&kvpb.FeedResponse{Through: position.Wire(fanout.Reached(e)), Events: []*kvpb.Event{e}})
			events, after = append(events, e), append(after, r.Snapshot())
		}
	}
	return events, after
}

func TestLargeRevisionsAreNotReadForOtherKeys(t *testing.T) {
	var below, above []string
	for i := range 600 {
		below, above = append(below, fmt.Sprint("/a/", i)), append(above, fmt.Sprint("/z/", i))
	}
	_, after := snapshots(below, above, []string{"/m/1"})
	keys := fanout.Range{Key: []byte("/m/"), End: []byte("/m0")}
	for _, since := range []*kvpb.Position{endOfRevision(1), {Revision: 2, Sub: 7}} {
		for at, events := range map[int]int{500: 0, 1199: 0, 1200: 1} {
			s, ranges := after[at], []*kvpb.SyncRange{{Key: keys.Key, RangeEnd: keys.End, Since: since}}
			page, question, err := s.History(&kvpb.HistoryRequest{Since: since}, keys, 1<<20)
			if err != nil || question != nil || len(page.Events) != events {
				t.Errorf("event %d: History returns %v, %v, and asks the store: %v", at, page, err, question != nil)
			}
			if got := s.CatchUp(ranges, nil, 1<<20); len(got.Changed) > 0 || len(got.Events) != events {
				t.Errorf("event %d: CatchUp returns %v", at, got)
			}
			if got := s.Confirm(ranges); len(got.Changed) != events {
				t.Errorf("event %d: Confirm returns %v", at, got)
			}
		}
	}
}

func TestSkippedRevisionsHideNoEvent(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		key := func(n int) string { return fmt.Sprintf("/%02d", n) }
		revisions := make([][]string, 40)
		for i := range revisions {
			lowest := rng.IntN(15)
			for _, n := range rng.Perm(1 + rng.IntN(6)) {
				revisions[i] = append(revisions[i], key(lowest+n))
			}
		}
		events, after := snapshots(revisions...)
		for at, s := range after {
			from := rng.IntN(at + 1)
			keys := fanout.Range{Key: []byte(key(rng.IntN(20))), End: []byte([]string{"", "\x00", key(rng.IntN(20))}[rng.IntN(3)])}
			want := slices.DeleteFunc(slices.Clone(events[from+1:at+1]), func(e *kvpb.Event) bool { return !keys.Contains(e.Kv.Key) })
			page, _, err := s.History(&kvpb.HistoryRequest{Since: position.Wire(fanout.Reached(events[from]))}, keys, 1<<20)
			if err != nil || !slices.Equal(page.GetEvents(), want) {
				t.Fatalf("seed %d, %q after event %d: %d events, want %d: %v", seed, keys, from, len(page.GetEvents()), len(want), err)
			}
		}
	}
}
