package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mutant"
)

// Backfill reads the events before a replica's start into its table of last positions.
// Without them, a new replica must list every range with an earlier position as changed,
// and each watch would then have the store scan the same events.
//
// Send Request to any node and Add its answer until that reports done. A Backfill that
// is abandoned does no harm. It may run beside the replica and other Backfills.
type Backfill struct {
	seen         *prefixes
	from, at, to api.Position
}

// Backfill returns what would let the snapshot decide about more of the ranges, or nil.
func (s *Snapshot) Backfill(ranges []*kvpb.SyncRange) *Backfill {
	to := s.seen.known()
	from := to
	for _, r := range ranges {
		since := position.Clamped(r.Since)
		if since.Revision+1 >= s.compacted && since.Revision >= s.seen.start.Revision-BackfillRevisions {
			from = earlier(from, since)
		}
	}
	if from == to {
		return nil
	}
	return &Backfill{seen: s.seen, from: from, at: from, to: to}
}

// Request asks for the next page.
func (b *Backfill) Request() *kvpb.FeedRequest {
	return &kvpb.FeedRequest{After: position.Wire(b.at), MaxBytes: HistoryBytes}
}

// Add takes the answer to Request. It fails if the node is behind.
func (b *Backfill) Add(page *kvpb.FeedResponse) (done bool, err error) {
	var tags []uint64
	for _, e := range page.Events {
		if position.Of(e).After(b.to) || mutant.Is(mutant.BackfillSkipped) {
			break
		}
		tags = placeOf(e.Kv.Key).appendTags(tags[:0], e.Kv.Key)
		for _, tag := range tags {
			b.seen.recordOld(tag, position.Of(e))
		}
	}
	through := position.Clamped(page.Through)
	if len(page.Events) == 0 {
		through = later(through, position.End(page.Revision))
	}
	if !through.After(b.at) {
		return false, api.Errorf(api.KindUnavailable, "node %s has no events after %v yet", page.Node, b.at)
	}
	b.at = through
	if b.to.After(b.at) {
		return false, nil
	}
	b.seen.extend(b.from)
	return true, nil
}
