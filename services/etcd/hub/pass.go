package hub

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Passer is a Source that tells the hub's own reads of the history from those of its late watches.
type Passer interface {
	// FollowPage is Page for the position that the hub has followed to. Like Follow, it may return
	// events that have been compacted meanwhile.
	FollowPage(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error)
}

// releaseHistory tells the nodes that the hub has stopped following, by a poll beyond every revision.
// They would otherwise keep compacted history for it, and delay a defragmentation, until they notice.
func (h *Hub) releaseHistory(ctx context.Context) {
	const beyond = 1 << 62
	source, ok := h.source.(Passer)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pauseMax)
	defer cancel()
	// After a failure, the nodes stop waiting for the hub by themselves.
	_, _ = source.FollowPage(ctx, &kvpb.FeedRequest{After: position.Wire(api.End(beyond))})
}

// errLarge interrupts the feed inside a revision that is too large to keep.
var errLarge = errors.New("the revision is large")

// pass reads the rest of the revision in h.partial without previous values, and keeps none of it.
// The watches that it concerns become late, and read it themselves. It returns the revision.
func (h *Hub) pass(ctx context.Context) (int64, error) {
	events := h.partial
	h.partial = nil
	last := events[len(events)-1]
	after := position.Of(last)
	if err := h.passed(after.Revision, events, false); err != nil {
		return 0, err
	}
	// Most large revisions delete a range, whose watches are late by now. Nodes skip events much faster than they send them.
	h.mu.Lock()
	watched := h.index.cover(string(last.Kv.Key))
	h.mu.Unlock()
	for _, keys := range watched {
		if err := h.passRange(ctx, after, keys); err != nil {
			return 0, err
		}
	}
	return after.Revision, h.passed(after.Revision, nil, true)
}

// passRange passes the events of a range, from a position to the end of its revision.
func (h *Hub) passRange(ctx context.Context, after api.Position, keys scope) error {
	read := h.source.Page
	if source, ok := h.source.(Passer); ok {
		read = source.FollowPage
	}
	retry := wait.Backoff{First: pauseMin, Max: pauseMax}
	for revision := after.Revision; wholeUpTo(after) < revision; {
		// A long poll would wait for later events of the range.
		page, err := read(ctx, &kvpb.FeedRequest{After: position.Wire(after), Key: []byte(keys.key), RangeEnd: []byte(keys.end), MaxBytes: pageBytes})
		switch through := position.From(page.GetThrough()); {
		case err != nil && !api.KindOf(err).Retryable():
			return err
		case err == nil && through.After(after):
			if err := h.passed(revision, page.Events, false); err != nil {
				return err
			}
			after = through
			retry.Reset()
		case !retry.Sleep(ctx):
			return ctx.Err()
		case err == nil: // the node is about to apply the revision
			retry.Reset()
		}
	}
	return nil
}

// passed takes some events of a revision that is being passed; whole says that they are the last.
func (h *Hub) passed(revision int64, events []*kvpb.Event, whole bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.followed != h.Generation() {
		return errReset
	}
	h.window = newWindow(revision) // no watch that needs it becomes live from now on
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
