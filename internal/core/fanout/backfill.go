package fanout

import (
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Backfill reads the events from before a fan-out's start into the fan-out's table of the last position of each prefix and key.
// Without those events, a new fan-out would have to report a range as changed whenever its watcher's position is before the
// start. Each watch would then make the store scan the same events.
//
// Send Request to any node and pass the answer to Add, until Add reports done. A Backfill may be abandoned at any time, and may
// run concurrently with the replica and with other Backfills.
type Backfill struct {
	seen         *prefixes
	from, at, to api.Position
}

// Backfill returns a Backfill that extends the table of each prefix's and key's last position back to the earliest position of
// the given ranges. It ignores positions that are compacted, or more than BackfillRevisions before the fan-out's start. It
// returns nil if there is nothing to read.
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

// Add records the events of a node's answer to Request. It fails if that node has no further events yet.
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
