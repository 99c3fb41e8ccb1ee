// Package purge makes the earlier values of keys unreadable. They are stored in two places: a purge request removes those that
// retention rules keep, and only a compaction, which affects all keys, removes those in the history.
package purge

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// ErrNeedsCompaction is wrapped by the error of a purge that would leave values readable, and has therefore changed nothing.
var ErrNeedsCompaction = errors.New("nothing was purged, because earlier values stay readable until the history of all keys is compacted")

// Plan is what it takes to make the earlier values of a span unreadable.
type Plan struct {
	Span client.Span
	// Last is the position of the span's newest stored change. It is zero if no version is stored, as for a mistyped key.
	Last api.Position
	// CompactTo is the last revision that replaced or deleted a value of the span, or 0 if the history no longer has such a value.
	CompactTo int64
}

// Prepare reads the versions of a span, and changes nothing.
func Prepare(ctx context.Context, c *client.Client, span client.Span) (*Plan, error) {
	ctx = client.OneStore(ctx)
	p := &Plan{Span: span}
	for q := (client.VersionsQuery{KeysOnly: true}); ; {
		page, err := c.Versions(ctx, span, q)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			if p.Last == (api.Position{}) {
				p.Last = e.Position
			}
			if e.Position.Revision <= page.Compacted {
				return p, nil
			}
			if e.Delete || e.KV.Version > 1 {
				p.CompactTo = e.Position.Revision
				return p, nil
			}
			q.Before = e.Position
		}
		if !page.More || len(page.Events) == 0 {
			return p, nil
		}
	}
}

// Commit purges the retained versions, and compacts the history up to CompactTo. If that is needed and mayCompact is false, it
// fails with ErrNeedsCompaction. After it has succeeded, no value that was replaced or deleted before Prepare can be read.
func (p *Plan) Commit(ctx context.Context, c *client.Client, mayCompact bool) (*client.PurgeResult, error) {
	if p.CompactTo != 0 && !mayCompact {
		return nil, fmt.Errorf("%w to revision %d", ErrNeedsCompaction, p.CompactTo)
	}
	res, err := c.Purge(ctx, p.Span)
	if err != nil {
		return nil, err
	}
	res.CompactTo = 0
	if p.CompactTo == 0 {
		return res, nil
	}
	if _, err := c.Compact(ctx, p.CompactTo, true); err != nil && !errors.Is(err, client.ErrCompacted) {
		return nil, fmt.Errorf("%d retained versions were purged, but the compaction to revision %d failed: %w", res.Purged, p.CompactTo, err)
	}
	return res, nil
}
