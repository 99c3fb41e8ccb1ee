package pending

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// AppendLiveChanges appends the creations and deletions among a command's changes, in the form that the cache of live keys takes.
func AppendLiveChanges(to []livekeys.Change, changes []*Version) []livekeys.Change {
	for i, v := range changes {
		if v.Adds != 0 {
			to = append(slices.Grow(to, len(changes)-i), livekeys.Change{Key: string(stored.PrefixKey) + string(v.Key), TS: v.TS, Created: v.Adds > 0})
		}
	}
	return to
}

// AppendLiveClears appends the deletions of whole intervals of keys, in the form that the cache of live keys takes.
func AppendLiveClears(to []livekeys.Clear, deleted []keyrange.Interval, ts store.TS) []livekeys.Clear {
	for _, i := range deleted {
		lower, upper := stored.UserBounds(i.Request())
		to = append(to, livekeys.Clear{Lower: string(lower), Upper: string(upper), TS: ts})
	}
	return to
}
