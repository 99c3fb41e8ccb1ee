package hub

import (
	"context"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Users returns the last auth revision that the watch hub has received, or 0 if authentication was disabled at that time. The
// result can be outdated, and is also 0 before the hub follows the store. So watches do not rely on it: each is checked against
// the auth revision that comes with its events.
func (h *Hub) Users() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.users
}

// revised records a new auth revision. Each watch that was authorized at another revision stops receiving the hub's live events,
// and becomes a late watch until its permissions have been checked again. Each gRPC stream checks its own watches, so no stream
// waits for another.
func (h *Hub) revised(users uint64) {
	// A lower auth revision may come from a lagging node, whose old permissions must not apply to newer events. So the hub drops
	// the recent events that it keeps in memory. Watches that are catching up then read the store's history, where each page has
	// its own auth revision.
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

// authorized reports whether the watch was authorized at the auth revision users. Even a lower auth revision needs a new check:
// it may come from a lagging node, but also from restored volumes that lack a permission that was granted later.
func (w *watch) authorized(users uint64) bool {
	return users == 0 || users == w.users || w.stream.May == nil
}

// authorize checks whether a watch that is catching up may read its keys at an auth revision, and cancels the watch if not. If
// the check itself fails, the watch remains unauthorized.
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

// cancel ends a watch that is catching up, unless its client has already canceled it.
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
