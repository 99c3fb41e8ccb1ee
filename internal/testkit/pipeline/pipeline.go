// Package pipeline sends bursts of writes without waiting for their replies, through each of the
// three APIs, and checks that the acknowledged ones took effect in the promised order. It is for tests.
package pipeline

import (
	"context"
	"fmt"
	"math/rand/v2"
)

// keys is how many keys a client writes, so that most writes replace an earlier one.
const keys = 4

// sizes are those of values, each as likely as any other. Large requests take other paths than small ones.
var sizes = []int{1, 8, 8, 8, 100, 100, 2_000, 20_000}

// Write is a put or a delete.
type Write struct {
	// Key is one segment below the client's prefix.
	Key string
	// Value is nil for a delete.
	Value []byte
	// Revision is that of the reply, or 0 if the write was not acknowledged.
	Revision int64
}

// Sender sends all writes at once, and sets the revisions of those that are acknowledged before ctx ends.
type Sender func(ctx context.Context, writes []Write)

// Client sends one burst at a time.
type Client struct {
	Send Sender
	// Ordered is set if the API keeps the order within a burst. Any API applies a burst after the
	// acknowledged writes of the earlier ones.
	Ordered bool
	Rand    *rand.Rand

	// Acknowledged counts the writes that were checked, and Failed the others.
	Acknowledged, Failed int
	// newest is the highest revision of the earlier bursts.
	newest int64
}

// Burst sends n writes, and returns an error if they took effect in a wrong order.
func (c *Client) Burst(ctx context.Context, n int) error {
	writes := make([]Write, n)
	for i := range writes {
		writes[i].Key = fmt.Sprint("k", c.Rand.IntN(keys))
		if c.Rand.IntN(5) > 0 {
			writes[i].Value = make([]byte, sizes[c.Rand.IntN(len(sizes))])
		}
	}
	c.Send(ctx, writes)
	return c.check(writes)
}

func (c *Client) check(writes []Write) error {
	previous := c.newest
	for i, w := range writes {
		if w.Revision == 0 {
			c.Failed++
			continue
		}
		// A delete of a missing key makes no revision, and returns the current one.
		if w.Revision < previous || w.Revision == previous && w.Value != nil {
			return fmt.Errorf("write %d of %d (%s, %d bytes) has revision %d, but an earlier one has %d", i+1, len(writes), w.Key, len(w.Value), w.Revision, previous)
		}
		if c.Ordered {
			previous = w.Revision
		}
		c.newest = max(c.newest, w.Revision)
		c.Acknowledged++
	}
	return nil
}
