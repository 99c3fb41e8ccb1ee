package hub

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Passer is a Source that distinguishes the watch hub's own reads of the history from the reads of watches that are catching up.
type Passer interface {
	// FollowPage reads a page like Source.Page, but as part of the watch hub's own reading of the event feed. Like Source.Follow,
	// it may return events that have been compacted meanwhile.
	FollowPage(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error)
}

// releaseHistory tells the nodes that the watch hub has stopped following the event feed, by polling for a position beyond every
// revision. Otherwise the nodes would keep compacted history for the hub, and delay a defragmentation, until they noticed that
// the hub had gone.
func (h *Hub) releaseHistory(ctx context.Context) {
	const beyond = 1 << 62
	source, ok := h.source.(Passer)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pauseMax)
	defer cancel()
	// The error is ignored: the nodes eventually stop keeping history for the watch hub anyway.
	_, _ = source.FollowPage(ctx, &kvpb.FeedRequest{After: position.Wire(api.End(beyond))})
}

// errLarge interrupts the reading of the event feed inside a revision that is too large to keep in memory.
var errLarge = errors.New("the revision is large")

// pass moves the watch hub past a revision that is too large to keep in memory, whose first events are in h.partial. It reads the
// remaining events without previous values, and keeps none of them. Each watch that matches an event becomes a late watch, which
// reads the revision from the store itself. pass returns the revision.
func (h *Hub) pass(ctx context.Context) (int64, error) {
	events := h.partial
	h.partial = nil
	last := events[len(events)-1]
	after := position.Of(last)
	if err := h.passed(after.Revision, events, false); err != nil {
		return 0, err
	}
	// Most large revisions delete a key range, and the watches on that range have already been switched to reading the store
	// themselves. So read only the ranges that live watches still cover: nodes skip events much faster than they send them.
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

// passRange reads the events of a key range from a position to the end of that position's revision, and calls Hub.passed with
// them.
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

// passed handles some events of a revision that is too large to keep in memory. Each watch that matches one of the events becomes
// a late watch, which reads the revision from the store itself. whole says that the revision has no more events, and advances the
// hub to the revision.
func (h *Hub) passed(revision int64, events []*kvpb.Event, whole bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.followed != h.Generation() {
		return errReset
	}
	h.window = newWindow(revision) // from now on, no watch that needs this revision becomes live
	var touched []*topic
	for _, e := range events {
		if e.Kv.ModRevision == revision {
			touched = h.index.match(e, touched)
		}
	}
	for _, t := range touched {
		t.events = nil
		for i := len(t.watches) - 1; i >= 0; i-- { // backwards, because fallBehind removes the watch from the slice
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
