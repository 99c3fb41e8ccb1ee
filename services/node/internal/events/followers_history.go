package events

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
)

const (
	// historyKeepMax is the longest time for which compacted history is kept for a lagging reader of the event feed.
	historyKeepMax = 10 * time.Minute
	// historyGrowthMax is how many bytes the state may grow after a compaction before the compacted history is no longer kept for
	// lagging readers of the event feed.
	historyGrowthMax = 1 << 30
)

// Disk is the condition of a node's storage.
type Disk struct {
	StateBytes uint64
	Alarm      bool // space is low, or the quota is exceeded
}

// compaction is a compaction whose obsolete history is still in the store.
type compaction struct {
	mvcc.Horizon
	at         time.Time
	stateBytes uint64
}

// History knows how much of the compacted history a node still has. Any goroutine may use it.
type History struct {
	followers *Followers
	log       *slog.Logger

	// mu is read-locked while a reader of the event feed reads compacted history. The node removes history only after Release,
	// which write-locks mu, has returned. So the node never removes what such a read needs.
	mu        sync.RWMutex
	kept      mvcc.Horizon // the store still has the history from this horizon on
	postponed []compaction // the compactions after kept, the oldest first
}

// NewHistory begins with the horizon of the state that the node has opened.
func NewHistory(start mvcc.Horizon, followers *Followers, log *slog.Logger) *History {
	return &History{followers: followers, log: log, kept: start}
}

// Events is like p.Events, but also returns the compacted history that the node has kept. It is only for followers, that is, the
// services that read the event feed.
func (h *History) Events(p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	if q.After.Revision >= p.Compacted {
		return p.Events(q)
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return p.EventsSince(h.kept, q)
}

// Release returns the horizon up to which the node may now remove history. current is the compaction horizon of the state. The
// result is current, unless history before it is still kept for a lagging reader of the event feed.
func (h *History) Release(current mvcc.Horizon, disk Disk, now time.Time) mvcc.Horizon {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.kept.SameStore(current) {
		h.kept, h.postponed = current, nil
	}
	newest := h.kept
	if len(h.postponed) > 0 {
		newest = h.postponed[len(h.postponed)-1].Horizon
	}
	if current.Compacted > newest.Compacted {
		h.postponed = append(h.postponed, compaction{current, now, disk.StateBytes})
	}
	for len(h.postponed) > 0 {
		next := h.postponed[0]
		follower, needed := h.followers.needing(h.kept.Compacted, next.Compacted, now)
		if needed {
			reason := next.overrides(disk, now)
			if reason == "" {
				return h.kept
			}
			h.log.Warn("removing compacted history that a follower has not read", "follower", follower, "compacted", next.Compacted, "because", reason)
		}
		h.kept, h.postponed = next.Horizon, slices.Delete(h.postponed, 0, 1)
	}
	h.kept = current // current.DiscardTS can advance without a compaction
	return current
}

// overrides returns why the compacted history must be removed although a reader of the event feed still needs it, or "" if the
// removal can wait.
func (c compaction) overrides(disk Disk, now time.Time) string {
	switch {
	case disk.Alarm:
		return "the disk is nearly full, or the storage quota is exceeded"
	case now.Sub(c.at) > historyKeepMax:
		return "the history has been kept for the maximum time"
	case disk.StateBytes > c.stateBytes+historyGrowthMax:
		return "the state has grown too much since the compaction"
	}
	return ""
}

// Releasable reports whether the oldest postponed compaction can now be released, because no reader of the event feed needs its
// history any more.
func (h *History) Releasable(now time.Time) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.postponed) == 0 {
		return false
	}
	_, needed := h.followers.needing(h.kept.Compacted, h.postponed[0].Compacted, now)
	return !needed
}
