package hub

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/fair"
)

// Users returns the auth revision that the hub has received last, or 0 if authentication was disabled then. It can be outdated,
// and is also 0 before the hub follows the store. So each watch is checked against the auth revision that comes with its events.
func (h *Hub) Users() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.users
}

// revised records a new auth revision. Live watches that were authorized at another revision become late until their permissions
// have been checked again. Each stream checks its own watches, so no stream waits for another.
func (h *Hub) revised(users uint64) {
	// A lower auth revision may come from a lagging node, whose old permissions must not apply to newer events. So the hub
	// drops the events that it keeps. Late watches then read the history, where each page has its own auth revision.
	if users < h.users {
		h.window, h.handouts = newWindow(h.at), handouts{}
	}
	h.users = users
	for _, t := range h.index.topics {
		for i := len(t.watches) - 1; i >= 0; i-- { // backwards, because fallBehind removes the watch from the slice
			if w := t.watches[i]; !w.authorized(users) {
				w.fallBehind(max(w.next, h.at+1))
			}
		}
	}
}

// authorized reports whether the watch was authorized at this auth revision. A lower revision needs a new check too: it may come
// from a lagging node, but also from restored volumes that lack a grant.
func (w *watch) authorized(users uint64) bool {
	return users == 0 || users == w.users || w.stream.May == nil
}

// authorize checks whether a late watch may read at an auth revision, and cancels it if not.
// If the check itself fails, the watch remains unauthorized.
func (w *watch) authorize(ctx context.Context, users uint64) Message {
	if w.authorized(users) {
		return Message{}
	}
	h := w.stream.hub
	if !h.reads.Acquire(ctx, fair.SenderOf(ctx)) {
		return Message{}
	}
	refusal, err := w.stream.May(ctx, w.key, w.end)
	h.reads.Release()
	if err != nil {
		w.wait(ctx)
		return Message{}
	}
	if refusal != "" {
		return w.cancel(refusal)
	}
	w.users = users
	return Message{}
}

// cancel ends a late watch, unless its client has already canceled it.
func (w *watch) cancel(reason string) Message {
	h := w.stream.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if w.stream.watches[w.id] != w {
		return Message{}
	}
	w.leave()
	return Message{Kind: Canceled, Watch: w.id, Revision: h.now(), Refused: reason}
}
