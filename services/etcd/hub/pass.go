package hub

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/internal/position"
	"github.com/kvorum/kvorum/internal/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// errLarge interrupts the feed inside a revision that is too large to keep.
var errLarge = errors.New("the revision is large")

// pass reads the rest of the revision in h.partial without previous values, and keeps none of it.
// The watches that it concerns become late, and read it themselves. It returns the revision.
func (h *Hub) pass(ctx context.Context) (int64, error) {
	events := h.partial
	h.partial = nil
	after := position.Of(events[len(events)-1])
	revision := after.Revision
	for pause := pauseMin; ; {
		whole := wholeUpTo(after) >= revision
		if err := h.passed(revision, events, whole); err != nil || whole {
			return revision, err
		}
		page, err := h.source.Page(ctx, &kvpb.FeedRequest{After: position.Wire(after), MaxBytes: pageBytes, WaitMillis: readWaitMillis})
		switch events = page.GetEvents(); {
		case err == nil:
			after, pause = position.From(page.Through), pauseMin
		case !api.KindOf(err).Retryable() || !wait.Sleep(ctx, pause):
			return 0, err
		default:
			pause = min(2*pause, pauseMax)
		}
	}
}

// passed takes some events of a revision that is being passed; whole says that they are the last.
func (h *Hub) passed(revision int64, events []*kvpb.Event, whole bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.followed != h.Generation() {
		return errReset
	}
	h.window = window{floor: revision} // no watch that needs it becomes live from now on
	var touched []*topic
	for _, e := range events {
		if e.Kv.ModRevision == revision {
			touched = h.index.match(e, touched)
		}
	}
	for _, t := range touched {
		t.events = nil
		for i := len(t.watches) - 1; i >= 0; i-- { // from the last on: each takes its place out
			if w := t.watches[i]; w.next <= revision {
				w.fallBehind(revision)
			}
		}
	}
	if whole {
		h.at = revision
		for s := range h.asking {
			s.tell()
		}
	}
	return nil
}
