//go:build failpoints

package failpoint

import (
	"sync"
	"sync/atomic"
)

var holds sync.Map // maps a Point to its *Held

// Held stops the first goroutine that reaches a point. Later ones pass.
type Held struct {
	reached  atomic.Bool
	released chan struct{}
	// Release lets the goroutine continue. The test's cleanup calls it too.
	Release func()
}

// Hold makes the next goroutine that reaches the point wait.
func Hold(t interface{ Cleanup(func()) }, p Point) *Held {
	h := &Held{released: make(chan struct{})}
	h.Release = sync.OnceFunc(func() {
		holds.CompareAndDelete(p, h)
		close(h.released)
	})
	holds.Store(p, h)
	t.Cleanup(h.Release)
	return h
}

// Reached reports whether a goroutine has arrived.
func (h *Held) Reached() bool { return h.reached.Load() }

// Reach waits if a test holds the point.
func Reach(p Point) {
	if value, ok := holds.LoadAndDelete(p); ok {
		h := value.(*Held)
		h.reached.Store(true)
		<-h.released
	}
}
