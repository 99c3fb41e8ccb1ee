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
	// CompactTo is the first revision whose history has no earlier value of the span, or 0 if that is compacted already. Usually
	// it is the last revision that replaced or deleted such a value.
	CompactTo int64
}

// Prepare reads the versions of a span, and changes nothing.
func Prepare(ctx context.Context, c *client.Client, span client.Span) (*Plan, error) {
	ctx = client.OneStore(ctx)
	p := &Plan{Span: span}
	var deleted bool // revision CompactTo has a delete after the current event
	for q := (client.VersionsQuery{KeysOnly: true}); ; {
		page, err := c.Versions(ctx, span, q)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			if p.Last == (api.Position{}) {
				p.Last = e.Position
			}
			if e.Position.Revision <= page.Compacted || e.Position.Revision < p.CompactTo {
				return p, nil
			}
			if deleted && !e.Delete {
				if brief, err := p.passBriefValue(ctx, c, e); brief || err != nil {
					return p, err
				}
			}
			if e.Delete || e.KV.Version > 1 {
				p.CompactTo, deleted = e.Position.Revision, deleted || e.Delete
			}
			q.Before = e.Position
		}
		if !page.More || len(page.Events) == 0 {
			return p, nil
		}
	}
}

// passBriefValue raises CompactTo past a put whose key was deleted in the same revision, because a compaction keeps the events of
// its own revision. It reports whether put is such a put.
func (p *Plan) passBriefValue(ctx context.Context, c *client.Client, put client.Event) (bool, error) {
	next := put.Position.Revision + 1
	page, err := c.Versions(ctx, client.Key(put.KV.Key), client.VersionsQuery{Before: api.Position{Revision: next}, Limit: 1, KeysOnly: true})
	if err != nil || len(page.Events) == 0 || !page.Events[0].Delete {
		return false, err
	}
	if next > page.Revision {
		return true, fmt.Errorf("the newest revision has an earlier value of %q, and cannot be compacted: write any key, and repeat the purge", put.KV.Key)
	}
	p.CompactTo = next
	return true, nil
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
