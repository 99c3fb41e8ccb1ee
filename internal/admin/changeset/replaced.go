package changeset

import (
	"context"

	"github.com/kvorum/kvorum/libs/client"
)

// Replaced returns the key-value that the event e replaced, or nil if there is none or it is no longer stored. e must have been
// read with its previous key-value, which is the state before the whole revision. So e.Prev is nil for the delete of a key that
// the same revision created, and Replaced then returns what that revision put.
func Replaced(ctx context.Context, c *client.Client, e client.Event) (*client.KeyValue, error) {
	if e.Prev != nil || !e.Delete || e.Position.Sub == 0 {
		return e.Prev, nil
	}
	page, err := c.Versions(ctx, client.Key(e.KV.Key), client.VersionsQuery{Before: e.Position, Limit: 1})
	if err != nil || len(page.Events) == 0 {
		return nil, err
	}
	earlier := page.Events[0]
	if earlier.Delete || earlier.Purged || earlier.Position.Revision != e.Position.Revision {
		return nil, nil
	}
	return &earlier.KV, nil
}
