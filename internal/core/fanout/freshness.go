package fanout

import (
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
)

// Freshness decides when a fan-out must compare its log with the store before it answers requests or polls. After a Pause, the
// log may be behind the store. After a node has started, the log may be ahead of the store: all nodes may have been restored from
// snapshots of their volumes, which does not change the cluster's UID.
//
// A lower revision at one node does not prove a restore, because that node may lag or be a deposed leader. The history was
// replaced only if a linearizable read returns a lower revision than the log has, and that read began after the log had reached
// its position.
type Freshness struct {
	doubtedAt  Instant
	comparedAt Instant // when the last successful comparison began
}

// Doubt records that the log may differ from the store since the given time.
func (f *Freshness) Doubt(since Instant) { f.doubtedAt = max(f.doubtedAt, since) }

// Compared records that a comparison, which began at the given time, found the log to be part of the store's history.
func (f *Freshness) Compared(began Instant) { f.comparedAt = max(f.comparedAt, began) }

// InDoubt reports whether requests must wait until the fan-out has compared its log with the store.
func (f *Freshness) InDoubt() bool { return f.doubtedAt >= f.comparedAt }

// Admits reports whether a node's poll may be answered. That requires a successful comparison of the log with the store that
// began after the polling node started. Otherwise Admits marks the log as in doubt. So a restored node never accepts a position
// or an event from the history before the restore.
func (f *Freshness) Admits(poll delivery.Poll, now Instant) bool {
	if mutant.Is(mutant.RestoreIgnored) {
		return true
	}
	started := now - Instant(poll.Sent) // an upper bound for the node's start time, because it includes the poll's time in transit
	f.Doubt(started)
	return started < f.comparedAt
}
