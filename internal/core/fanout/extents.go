package fanout

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// extents remembers the key ranges of the latest large revisions. A large revision evicts everything else from the recent events
// in memory, and from the table of each prefix's and key's last position. If its key range were unknown, every watcher of other
// keys would make a node scan that revision.
//
// A copy of the struct is not affected by later changes to the original.
type extents struct {
	small  int      // a revision is large if it has more events than this
	large  []extent // oldest first
	newest extent   // the newest revision, whatever its size; it may be incomplete
}

// extent says that the events in (from, through] have keys in [lowest, highest].
type extent struct {
	from, through   api.Position
	lowest, highest []byte
	events          int
}

// add records the next event. after is the position before that event.
func (x *extents) add(after api.Position, e *kvpb.Event) {
	n, key := &x.newest, e.Kv.Key
	switch {
	case n.through.Revision != e.Kv.ModRevision:
		if n.events > x.small {
			x.large = append(slices.Clone(x.large[max(0, len(x.large)+1-extentsMax):]), *n)
		}
		*n = extent{from: after, lowest: key, highest: key}
	case bytes.Compare(key, n.highest) > 0:
		n.highest = key
	case bytes.Compare(key, n.lowest) < 0:
		n.lowest = key
	}
	n.through = Reached(e)
	n.events++
}

// skip returns the position since, advanced past the large revisions that directly follow it and have no event in the range r.
func (x *extents) skip(r Range, since api.Position) api.Position {
	for i := range x.large {
		since = x.large[i].skip(r, since)
	}
	if x.newest.events > x.small {
		since = x.newest.skip(r, since)
	}
	return since
}

func (e *extent) skip(r Range, since api.Position) api.Position {
	if !e.through.After(since) || e.from.After(since) || e.overlaps(r) {
		return since
	}
	return e.through
}

func (e *extent) overlaps(r Range) bool {
	return r.Contains(e.lowest) || (bytes.Compare(e.lowest, r.Key) <= 0 && bytes.Compare(r.Key, e.highest) <= 0)
}
