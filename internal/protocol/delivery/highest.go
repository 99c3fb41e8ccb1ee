package delivery

import (
	"strconv"
	"sync/atomic"
)

// Highest is the highest revision that the nodes have sent in a header, such as HeaderHidden. Any goroutine may use it.
type Highest struct{ revision atomic.Int64 }

// Observe takes the header's value in a reply, which is empty if the reply has none.
func (h *Highest) Observe(text string) {
	if text == "" {
		return
	}
	revision, _ := strconv.ParseInt(text, 10, 64) // nodes send only numbers
	for known := h.Load(); revision > known; known = h.Load() {
		h.revision.CompareAndSwap(known, revision)
	}
}

// Load returns the highest revision so far, or 0.
func (h *Highest) Load() int64 { return h.revision.Load() }
