package watchstate

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Split takes the reply to a kv.sync request that asked for the events of several key ranges. For each range, it returns the
// Answer that a kv.history request would have given. The Answer is nil for a range that needs a kv.history request of its own.
func Split(ranges []*kvpb.SyncRange, reply *kvpb.SyncResponse) []*Answer {
	byKey := map[string][]*kvpb.Event{}
	for _, e := range reply.GetEvents() {
		key := string(e.GetKv().GetKey())
		byKey[key] = append(byKey[key], e)
	}
	published := position.From(reply.GetPublished())
	answers := make([]*Answer, len(ranges))
	for i, r := range ranges {
		since := position.From(r.GetSince())
		if _, listed := slices.BinarySearch(reply.GetChanged(), int64(i)); listed && !mistaken("listed-ignored") {
			continue
		}
		if since.Revision > published.Revision && insideRevision(since) {
			continue // only the store knows whether that revision exists
		}
		a := &Answer{Through: published}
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

// Begin sets the start of a watch that has no Config.Since. revision is the store's revision, read after the watch had
// subscribed. The watch then delivers live events at once, and still asks for events that it may have missed. The caller must not
// have sent the watch's first Question, which has no Since.
func (s *State) Begin(revision int64) {
	s.begun, s.have = true, api.End(revision)
	s.resume()
	s.want, s.herd = true, true
}

// Steady reports whether the next progress message would change nothing but the watch's count of progress messages, provided that
// none was lost. A caller with many watches need not pass progress messages to steady watches. If it skips any, it must call
// Skipped before the next call of Progress or Unconfirmed.
func (s *State) Steady() bool { return s.counting && s.anchored && len(s.partial) == 0 }

// Skipped tells the watch about the most recent progress message, which the caller may not have passed to Progress: see Steady.
func (s *State) Skipped(last Progress) {
	if last.Through.After(s.published) {
		s.published = last.Through
	}
	if s.counting {
		s.sequence = max(s.sequence, last.Sequence)
	}
}
