package watch

import (
	"context"
	"sync"
	"time"
)

// adaptiveTimeout bounds one kind of request to the nodes. It is short at first, because a node may
// hang, and then twice as long as the slowest recent request. So it doubles with each expiry, and a
// request that always takes long succeeds when it is repeated. The zero value is ready for use.
type adaptiveTimeout struct {
	mu      sync.Mutex
	slowest time.Duration
	until   time.Time // when slowest is forgotten
}

// apply returns a context that lasts for shortest or longer. Call done as soon as the request has ended.
func (a *adaptiveTimeout) apply(ctx context.Context, shortest time.Duration) (limited context.Context, done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	began := time.Now()
	if began.After(a.until) {
		a.slowest = 0
	}
	limited, cancel := context.WithTimeout(ctx, min(max(shortest, 2*a.slowest), storeTimeoutMax))
	return limited, func() {
		cancel()
		a.observe(time.Since(began))
	}
}

func (a *adaptiveTimeout) observe(took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if took > a.slowest/2 {
		a.slowest, a.until = max(a.slowest, took), time.Now().Add(storeTimeoutMax)
	}
}
