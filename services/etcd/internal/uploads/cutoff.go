package uploads

import (
	"context"
	"sync"
	"time"
)

// cutoff is the minimum time that must remain before a call's deadline for its turn to be useful. It is zero until a call fails
// during its turn.
//
// If calls wait for about as long as their timeout, each gets its turn just before its deadline. Without
// the cutoff, nearly all would then fail, while the nodes are busy with writes that nobody awaits.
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
