package uploads

import (
	"context"
	"sync"
	"time"
)

// cutoff is the time that a call must have left for its turn to be of use. It is zero until a call fails in its turn.
//
// If calls wait for about as long as their timeout, each gets its turn just before its deadline. Without
// the cutoff, nearly all would then fail, while the nodes are busy with writes that nobody awaits.
type cutoff struct {
	mu   sync.Mutex
	left time.Duration
}

// observe takes the time from the arrival of a request to the end of its call.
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
