package watchstate

import (
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Split turns the reply to kv.sync with ranges and events into the Answer that kv.history
// would have given for each range. It is nil for a range that must ask kv.history itself.
func Split(ranges []*kvpb.SyncRange, reply *kvpb.SyncResponse) []*Answer {
	byKey := map[string][]*kvpb.Event{}
	for _, e := range reply.GetEvents() {
		key := string(e.GetKv().GetKey())
		byKey[key] = append(byKey[key], e)
	}
	published := position.From(reply.GetPublished())
	epoch := api.Epoch{Term: reply.GetEpoch().GetTerm(), N: reply.GetEpoch().GetN()}
	answers := make([]*Answer, len(ranges))
	for i, r := range ranges {
		since := position.From(r.GetSince())
		if _, listed := slices.BinarySearch(reply.GetChanged(), int64(i)); listed && !mistaken("listed-ignored") {
			continue
		}
		if since.Revision > published.Revision && insideRevision(since) {
			continue // only the store knows whether that revision exists
		}
		a := &Answer{Through: published, Epoch: epoch}
		if since.After(published) {
			a.Through = since
		}
		a.More = insideRevision(a.Through)
		candidates := reply.GetEvents()
		if len(r.GetRangeEnd()) == 0 && len(r.GetKey()) > 0 {
			candidates = byKey[string(r.GetKey())]
		}
		for _, e := range candidates {
			if position.Of(e).After(since) && keyspace.Watched(r.GetKey(), r.GetRangeEnd(), e.GetKv().GetKey()) {
				a.Events = append(a.Events, e)
			}
		}
		answers[i] = a
	}
	return answers
}

func insideRevision(p api.Position) bool { return p != api.Position{} && p != api.End(p.Revision) }

// Begin sets the start of a watch from now: the store's revision, read after it had subscribed. It delivers
// live events at once, and still asks for what it may have missed. The caller must not have sent the request
// without Since.
func (s *State) Begin(revision int64) {
	s.begun, s.have = true, api.End(revision)
	s.resume()
	s.want, s.herd = true, true
}

// Steady reports that a progress message changes nothing but the watch's count of them, as
// long as it directly follows the one before. A caller with many watches may leave those
// out, if it calls Skipped before the next Progress or Unconfirmed.
func (s *State) Steady() bool { return s.counting && s.anchored && len(s.partial) == 0 }

// Skipped takes the last progress message, which may have been left out: see Steady.
func (s *State) Skipped(last Progress) {
	if last.Through.After(s.published) {
		s.published = last.Through
	}
	if s.counting && last.Epoch == s.epoch {
		s.sequence = max(s.sequence, last.Sequence)
	}
}
