package consumer

import "time"

// Lister lets operators see and remove abandoned durable consumers.
type Lister interface {
	// ListDurable lists a consumer until unlist is called. idle returns for how long it has had no
	// client, or 0. remove deletes it.
	ListDurable(principal, name string, idle func() time.Duration, remove func()) (unlist func())
}

// listIfDurable makes a durable consumer visible to operators until unlist is called.
func (c *consumer) listIfDurable() (unlist func()) {
	if c.config.Durable == "" {
		return func() {}
	}
	return c.set.Node.ListDurable(c.principal, c.id.Bucket+"/"+c.id.Name, c.idle, func() {
		c.set.mu.Lock()
		defer c.set.mu.Unlock()
		c.set.remove(c, errDeleted)
	})
}

// idle returns for how long the consumer has had no client.
func (c *consumer) idle() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.started.Load() || c.bound || len(c.pulls) > 0 {
		return 0
	}
	return time.Since(c.activeAt)
}
