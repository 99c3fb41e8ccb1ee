package changeset

import (
	"context"

	"github.com/kvorum/kvorum/libs/client"
)

// Replaced returns the state that a change replaced, or nil if there is none or it is no longer stored.
// The event must have been read with its previous state. That is the state before the revision, so the
// delete of a key that the same revision created has none. Replaced then returns the state of that put.
func Replaced(ctx context.Context, c *client.Client, e client.Event) (*client.KeyValue, error) {
	if e.Prev != nil || !e.Delete || e.Position.Sub == 0 {
		return e.Prev, nil
	}
	page, err := c.Versions(ctx, client.Key(e.KV.Key), client.VersionsQuery{Before: e.Position, Limit: 1})
	if err != nil || len(page.Events) == 0 {
		return nil, err
	}
	earlier := page.Events[0]
	if earlier.Delete || earlier.Position.Revision != e.Position.Revision {
		return nil, nil
	}
	return &earlier.KV, nil
}
