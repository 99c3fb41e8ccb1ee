package keys

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
)

// readPrevious returns the keys of a span before a write whose reply had no room for them.
func readPrevious(ctx context.Context, c *client.Client, span client.Span, revision int64) (kvs []client.KeyValue, err error) {
	for kv, err := range c.List(ctx, span, client.AtRevision(revision-1)) {
		if err != nil {
			return nil, fmt.Errorf("the write took effect at revision %d, but reading the previous values failed: %w", revision, err)
		}
		kvs = append(kvs, kv)
	}
	return kvs, nil
}
