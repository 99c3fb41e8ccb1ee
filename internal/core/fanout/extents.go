package fanout

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// extents are the key ranges of the latest large revisions. Such a revision displaces everything else from
// the window and the table of prefixes, so each watcher of other keys would have a node scan it.
// A copy does not change when the original does.
type extents struct {
	small  int      // a revision of up to so many events is not large
	large  []extent // oldest first
	newest extent   // of any size, and possibly incomplete
}

// extent says that the events in (from, through] have keys in [lowest, highest].
type extent struct {
	from, through   api.Position
	lowest, highest []byte
	events          int
}

// add takes the next event after a position.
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

// skip advances a position over the revisions right after it that are known to have no event in a range.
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
