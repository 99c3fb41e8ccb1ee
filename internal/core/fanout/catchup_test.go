package fanout_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// randomStore has a put in each revision from 2 on, and a replica that started after one
// of them.
func randomStore(rng *rand.Rand, l fanout.Limits) (events []*kvpb.Event, s *fanout.Snapshot) {
	for revision := range int64(60) {
		events = append(events, put(randomKey(rng), revision+2, 0, true))
	}
	start := rng.IntN(len(events))
	r := fanout.NewLog(l, api.End(int64(start)+1))
	r.Add(&kvpb.FeedResponse{Events: events[start:], Through: endOfRevision(61)})
	return events, r.Snapshot()
}

func randomKey(rng *rand.Rand) string {
	return string([]byte{'/', byte('a' + rng.IntN(4)), '/', byte('0' + rng.IntN(8))})
}

func randomRanges(rng *rand.Rand) (ranges []*kvpb.SyncRange) {
	for range 20 {
		r := &kvpb.SyncRange{Key: []byte(randomKey(rng)), Since: endOfRevision(1 + rng.Int64N(62))}
		if rng.IntN(4) == 0 {
			r.Key, r.RangeEnd = r.Key[:3], append(r.Key[:2:2], '0')
		}
		ranges = append(ranges, r)
	}
	return ranges
}

func eventsOf(events []*kvpb.Event, r *kvpb.SyncRange) []*kvpb.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e *kvpb.Event) bool {
		return e.Kv.ModRevision <= r.Since.Revision || !fanout.Range{Key: r.Key, End: r.RangeEnd}.Contains(e.Kv.Key)
	})
}

// backfill reads the events in pages of three, and gives up after some pages.
func backfill(t *testing.T, b *fanout.Backfill, events []*kvpb.Event, pages int) {
	t.Helper()
	for done := b == nil; !done && pages > 0; pages-- {
		page := events[b.Request().After.Revision-1:]
		page = page[:min(3, len(page))]
		var err error
		if done, err = b.Add(&kvpb.FeedResponse{Events: page, Through: endOfRevision(page[len(page)-1].Kv.ModRevision)}); err != nil {
			t.Fatal(err)
		}
	}
}

// A range that is not listed gets all its events, and the reply has no others: whatever the
// sizes of the table and the reply, and however far a backfill has come.
func TestCatchUpIsCompleteOrListed(t *testing.T) {
	withEvents := 0
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		events, s := randomStore(rng, fanout.Limits{Prefixes: 8 << rng.IntN(6)})
		for range 3 {
			ranges, denied := randomRanges(rng), []int64{3, 7}
			backfill(t, s.Backfill(ranges), events, rng.IntN(25))
			reply := s.CatchUp(ranges, denied, 300<<rng.IntN(8))
			var wanted []*kvpb.Event
			for i, r := range ranges {
				switch want := eventsOf(events, r); {
				case slices.Contains(reply.Changed, int64(i)):
				case slices.Contains(denied, int64(i)) || !slices.Equal(eventsOf(reply.Events, r), want):
					t.Fatalf("seed %d: range %d, %v, gets %v, want %v", seed, i, r, eventsOf(reply.Events, r), want)
				default:
					wanted = append(wanted, want...)
				}
			}
			for _, e := range reply.Events {
				withEvents++
				if !slices.Contains(wanted, e) {
					t.Fatalf("seed %d: nobody may have %v", seed, e)
				}
			}
		}
	}
	if withEvents < 1000 {
		t.Errorf("only %d events were returned", withEvents)
	}
}

func TestBackfillConfirmsRangesFromBeforeTheStart(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		events, s := randomStore(rng, fanout.Limits{Prefixes: 1024})
		ranges := randomRanges(rng)
		backfill(t, s.Backfill(ranges), events, len(events))
		changed := s.Confirm(ranges).Changed
		for i, r := range ranges {
			if got, want := slices.Contains(changed, int64(i)), len(eventsOf(events, r)) > 0; got != want {
				t.Fatalf("seed %d: %v is listed: %t", seed, r, got)
			}
		}
		if s.Backfill(ranges) != nil {
			t.Fatalf("seed %d: the same events would be read again", seed)
		}
	}
}
