package budget

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Garbage lets a response wait until other responses have released their memory. A response's memory is normally released when
// gRPC reports that it has sent the response. For canceled calls, gRPC does not always report that, and only a garbage collection
// releases the memory. So Garbage forces collections, at a limited rate. The zero value is ready for use.
type Garbage struct {
	mu    sync.Mutex
	began time.Time // when the last forced collection began
	next  time.Time // the earliest time for the next forced collection
}

// Await reports whether fits returns true, now or within patience. It forces at most two garbage collections: one before it
// waits, and one before it gives up.
//
// released may be nil. It is for a fits that depends on the size of the heap, which only a collection measures. released reports
// that the other responses are gone, which ends the wait early.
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

// collect returns after a garbage collection that began during the call. Concurrent callers share one collection.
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
