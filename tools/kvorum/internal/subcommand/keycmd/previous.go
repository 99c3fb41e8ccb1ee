package keycmd

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
)

// readPrevious reads the keys of a span as they were just before the write at revision. It is for a reply that was too large to
// include them.
func readPrevious(ctx context.Context, c *client.Client, span client.Span, revision int64) (kvs []client.KeyValue, err error) {
	for kv, err := range c.List(ctx, span, client.AtRevision(revision-1)) {
		if err != nil {
			return nil, fmt.Errorf("the write took effect at revision %d, but reading the previous values failed: %w", revision, err)
		}
		kvs = append(kvs, kv)
	}
	return kvs, nil
}
