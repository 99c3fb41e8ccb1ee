package mvcc

import (
	"slices"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/libs/core/store"
)

// current returns a source for p's own revision. view is as of p.TS.
func (p *Published) current(view store.View) *source {
	return &source{view: view, segments: p.segments, queues: p.queues, budget: p.budget, live: p.m.live, viewTS: p.TS}
}

// earlier returns a source for a view as of ts, which is before p.TS. If the changes since then are
// known, it counts with p's segments instead of reading their rows.
func (p *Published) earlier(view store.View, ts store.TS) *source {
	src := &source{view: view, ts: ts, budget: p.budget, live: p.m.live, viewTS: ts}
	if later, ok := p.m.live.Changes(ts, p.TS); ok {
		src.segments, src.later = p.segments, later
	}
	return src
}

// iterator scans records of user keys in the source's view. The bounds are state keys.
func (s *source) iterator(lower, upper []byte, reverse bool) store.Iterator {
	return s.live.Scan(s.view, s.viewTS, lower, upper, reverse)
}

// appendLiveChanges appends the creations and deletions among a command's changes.
func appendLiveChanges(to []livekeys.Change, changes []*version) []livekeys.Change {
	for i, v := range changes {
		if v.adds != 0 {
			to = append(slices.Grow(to, len(changes)-i), livekeys.Change{Key: string(prefixKey) + string(v.key), TS: v.ts, Created: v.adds > 0})
		}
	}
	return to
}

// appendLiveClears appends the deletion of whole intervals.
func appendLiveClears(to []livekeys.Clear, deleted []interval, ts store.TS) []livekeys.Clear {
	for _, i := range deleted {
		lower, upper := userBounds(i.request())
		to = append(to, livekeys.Clear{Lower: string(lower), Upper: string(upper), TS: ts})
	}
	return to
}

// netCreated is the number of creations minus deletions of user keys in [from, to). A nil to means
// no bound.
func netCreated(changes []livekeys.Change, from, to []byte) (n int64) {
	for _, c := range changes {
		switch key := c.Key[1:]; {
		case key < string(from) || to != nil && key >= string(to):
		case c.Created:
			n++
		default:
			n--
		}
	}
	return n
}
