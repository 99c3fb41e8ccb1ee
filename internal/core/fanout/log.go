package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Log has the events that a fan-out has read from the feed. Its snapshots answer requests for history, and are the source of
// the nodes' streams. It belongs to one goroutine.
type Log struct {
	// Discarded, if not 0, is the last revision of an earlier history of the store, which a restore of its volumes has replaced.
	Discarded int64

	seen   *prefixes
	window *window
	// announced is the store's compacted revision. The field compacted is the compacted revision against which requests are
	// checked. It is raised to announced only when the log has reached that revision. Otherwise watchers would be refused merely
	// because the fan-out lags.
	compacted, announced int64
	previous             int64    // the value of compacted before its last change
	tags                 []uint64 // a buffer that Add reuses
}

// NewLog returns a log for the events after start.
func NewLog(l Limits, start api.Position) *Log {
	l = l.withDefaults()
	return &Log{seen: newPrefixes(l.Prefixes, start), window: newWindow(l.WindowEvents, l.WindowBytes, start)}
}

// Compacted records the store's compacted revision.
func (l *Log) Compacted(revision int64) { l.announced = max(l.announced, revision) }

// Add appends the next page of the feed.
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

// Overtakes reports whether the snapshot's compaction has removed events that follow a position.
func Overtakes(s *Snapshot, p api.Position) bool { return p.Revision+1 < s.compacted }

// Delayed returns the snapshot to use while a node has received events only up to the position delivered. If the last compaction
// is beyond that position, the returned snapshot does not refuse requests because of that compaction yet. Otherwise the node's
// watchers would be refused merely because their node lags.
func Delayed(s *Snapshot, delivered api.Position) *Snapshot {
	if !Overtakes(s, delivered) {
		return s
	}
	delayed := *s
	delayed.compacted, delayed.delayed = min(s.previous, delivered.Revision+1), s.lastCompaction()
	return &delayed
}

// WithoutPurged returns a snapshot that refuses to return values from before the revision purged, even if Delayed has postponed
// the effect of their compaction.
func WithoutPurged(s *Snapshot, purged int64) *Snapshot {
	if purged = min(purged, s.lastCompaction()); purged <= s.valuesFrom() {
		return s
	}
	without := *s
	without.purged = purged
	return &without
}

// WithoutHidden returns a snapshot that answers no request with events from memory up to the revision hidden. A purge may have
// hidden their values, which only the nodes can tell. Streams are not affected.
func WithoutHidden(s *Snapshot, hidden int64) *Snapshot {
	if hidden <= s.hidden {
		return s
	}
	without := *s
	without.hidden = hidden
	return &without
}
