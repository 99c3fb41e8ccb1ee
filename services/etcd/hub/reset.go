package hub

import "errors"

// refusedReplaced is why watches end when their store is replaced.
const refusedReplaced = "kvorum: the store was set up anew or restored"

// errReset stops the watch hub from following a store that was recreated or restored from a backup.
var errReset = errors.New("the store was replaced")

// Generation counts the calls of Reset. Revisions of different generations are unrelated.
func (h *Hub) Generation() uint64 { return h.generation.Load() }

// Revision returns the revision up to which the hub has followed the store.
func (h *Hub) Revision() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at
}

// Reset discards the watch hub's state after the store has been recreated or restored. revision is the current revision of the
// new store. All watches are canceled as compacted, so their clients list their keys again; the gRPC streams stay open. forget
// must reset the values that Source.Seen returns. A Source calls Reset before it returns any data of the new store.
func (h *Hub) Reset(revision int64, forget func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	forget()
	h.generation.Add(1)
	h.at, h.compact, h.users, h.window, h.handouts = 0, 0, 0, window{}, handouts{}
	for s := range h.open {
		s.wanted = min(s.wanted, 1)
		for _, w := range s.watches {
			w.leave()
			s.put(Message{Kind: Canceled, Watch: w.id, Compacted: max(revision, 1), Refused: refusedReplaced})
		}
	}
	if h.hasBegun() {
		h.begun = make(chan struct{})
	}
	h.unfollow(errReset)
}

func (h *Hub) hasBegun() bool {
	select {
	case <-h.begun:
		return true
	default:
		return false
	}
}
