package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/core/mutant"
)

// Freshness says when a fan-out must compare its log with the store before it serves anybody. After a Pause, the log may be
// behind the store. After a node has started, it may be ahead: all nodes may have been restored from snapshots of their volumes,
// which keeps the cluster's UID.
//
// A lower revision at a node proves nothing, because that node may lag or be a deposed leader. The history was replaced only if a
// linearizable read, begun after the log has reached its position, returns a lower revision.
type Freshness struct {
	doubtedAt  Instant
	comparedAt Instant // when the last successful comparison began
}

// Doubt takes that the log may have differed from the store since an Instant.
func (f *Freshness) Doubt(since Instant) { f.doubtedAt = max(f.doubtedAt, since) }

// Compared takes that a comparison, begun at an Instant, has found the log to be a part of the store's history.
func (f *Freshness) Compared(began Instant) { f.comparedAt = max(f.comparedAt, began) }

// InDoubt reports whether requests must wait for a comparison.
func (f *Freshness) InDoubt() bool { return f.doubtedAt >= f.comparedAt }

// Admits reports whether a poll may be answered, because its node has started before the last comparison. So no node takes
// a position or an event from a history that was replaced.
func (f *Freshness) Admits(poll delivery.Poll, now Instant) bool {
	if mutant.Is(mutant.RestoreIgnored) {
		return true
	}
	started := now - Instant(poll.Sent) // or earlier, by the time that the poll has travelled
	f.Doubt(started)
	return started < f.comparedAt
}
