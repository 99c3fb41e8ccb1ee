package etcdlimits

import (
	"context"
	"sync"
	"time"
)

// cutoff tracks how much time must remain before a call's deadline for it to be worth starting to read the call's large request.
// It is zero until a call fails after its request was read.
//
// If calls wait for about as long as their timeout, each gets its upload slot just before its deadline. Without the cutoff,
// nearly all would then fail, while the nodes are busy with writes that nobody awaits.
type cutoff struct {
	mu   sync.Mutex
	left time.Duration
}

// observe adjusts the cutoff to the time that a call took from the arrival of its request to its end.
func (c *cutoff) observe(took time.Duration, succeeded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if succeeded {
		c.left = min(c.left, 2*took)
	} else {
		c.left = max(c.left, 2*took)
	}
}

func (c *cutoff) missed(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < c.left
}
