package budget

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// Garbage is the gateway's policy for a response that has to wait for the memory of others. Those
// count until gRPC has sent them. gRPC does not report all responses of canceled calls, which only a
// garbage collection finds. The zero value is ready for use.
type Garbage struct {
	mu    sync.Mutex
	began time.Time // of the last forced collection
	next  time.Time // no other may begin before it
}

// Await reports whether fits is true, or becomes so within patience. It forces at most two collections:
// one before it waits, and one before it gives up. If fits depends on the size of the heap, which only
// a collection measures, released reports that the other responses are gone and ends the wait early.
func (g *Garbage) Await(ctx context.Context, patience time.Duration, fits, released func() bool) bool {
	if fits() {
		return true
	}
	g.collect()
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	wait.Until(waiting, func() bool { return fits() || (released != nil && released()) })
	if !fits() && ctx.Err() == nil {
		g.collect()
	}
	return fits()
}

// collect returns after a collection that began during the call. Concurrent callers share one.
func (g *Garbage) collect() {
	asked := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.began.After(asked) {
		return
	}
	time.Sleep(time.Until(g.next))
	g.began = time.Now()
	runtime.GC()
	g.next = time.Now().Add(wait.Cooldown(time.Since(g.began)))
}
