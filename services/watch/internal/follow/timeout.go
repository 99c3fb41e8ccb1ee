package follow

import (
	"context"
	"sync"
	"time"
)

// Timeout is the initial timeout of requests to the nodes for older history or a permission. While the nodes are slow, it grows
// up to TimeoutMax.
const (
	Timeout    = 2 * time.Second
	TimeoutMax = 30 * time.Second
)

// AdaptiveTimeout bounds one kind of request to the nodes. The timeout is short at first, because a node may hang. Later it is
// twice as long as the slowest recent request. So the timeout doubles each time that it expires, and a request that always takes
// long succeeds when it is repeated. The zero value is ready for use.
type AdaptiveTimeout struct {
	mu      sync.Mutex
	slowest time.Duration
	until   time.Time // when slowest is forgotten
}

// Apply returns a context with the current timeout, which is at least shortest. Call done as soon as the request has ended.
func (a *AdaptiveTimeout) Apply(ctx context.Context, shortest time.Duration) (limited context.Context, done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	began := time.Now()
	if began.After(a.until) {
		a.slowest = 0
	}
	limited, cancel := context.WithTimeout(ctx, min(max(shortest, 2*a.slowest), TimeoutMax))
	return limited, func() {
		cancel()
		a.observe(time.Since(began))
	}
}

func (a *AdaptiveTimeout) observe(took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if took > a.slowest/2 {
		a.slowest, a.until = max(a.slowest, took), time.Now().Add(TimeoutMax)
	}
}
