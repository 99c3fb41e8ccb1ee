package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Log has the events that a fan-out has read from the feed. Its snapshots answer requests for history, and are the source of
// the nodes' streams. It belongs to one goroutine.
type Log struct {
	// Discarded, if not 0, is the last revision of an earlier history of the store, which a restore of its volumes has replaced.
	Discarded int64

	seen   *prefixes
	window *window
	// compacted is what requests are answered by. It becomes announced, the compacted revision of the store, once the log
	// has reached that: until then, watchers are behind it only because the fan-out is.
	compacted, announced int64
	previous             int64    // compacted, before its last change
	tags                 []uint64 // scratch
}

// NewLog returns a log for the events after start.
func NewLog(l Limits, start api.Position) *Log {
	l = l.withDefaults()
	return &Log{seen: newPrefixes(l.Prefixes, start), window: newWindow(l.WindowEvents, l.WindowBytes, start)}
}

// Compacted takes the store's compacted revision.
func (l *Log) Compacted(revision int64) { l.announced = max(l.announced, revision) }

// Add takes the next page of the feed.
func (l *Log) Add(page *kvpb.FeedResponse) {
	l.Compacted(page.Compacted)
	for _, e := range page.Events {
		l.tags = placeOf(e.Kv.Key).appendTags(l.tags[:0], e.Kv.Key)
		for _, tag := range l.tags {
			l.seen.record(tag, position.Of(e))
		}
	}
	l.window.add(page.Events)
	l.window.reach(position.Clamped(page.Through))
}

// Snapshot returns the log as it is now.
func (l *Log) Snapshot() *Snapshot {
	if l.window.through().Revision >= l.announced-1 && l.compacted != l.announced {
		l.previous, l.compacted = l.compacted, l.announced
	}
	return &Snapshot{view: l.window.view(), seen: l.seen, epoch: delivery.Epoch, compacted: l.compacted, previous: l.previous, discarded: l.Discarded}
}

// Overtakes reports whether the compaction has passed a position.
func Overtakes(s *Snapshot, p api.Position) bool { return p.Revision+1 < s.compacted }

// Delayed returns the snapshot for the watchers of a node that has the events up to a position. A compaction beyond that does not
// count for them yet, since they are behind it only because their node is.
func Delayed(s *Snapshot, delivered api.Position) *Snapshot {
	if !Overtakes(s, delivered) {
		return s
	}
	delayed := *s
	delayed.compacted, delayed.delayed = min(s.previous, delivered.Revision+1), s.lastCompaction()
	return &delayed
}

// WithoutPurged returns a snapshot that refuses the values from before a revision, even if their compaction does not count yet.
func WithoutPurged(s *Snapshot, purged int64) *Snapshot {
	if purged = min(purged, s.lastCompaction()); purged <= s.valuesFrom() {
		return s
	}
	without := *s
	without.purged = purged
	return &without
}
