// Package purge makes the earlier values of keys unreadable. They are stored in two places: a purge request removes those that
// retention rules keep, and only a compaction, which affects all keys, removes those in the history.
package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// pageBytes bounds a page of the feed.
const pageBytes = 256 << 10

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
	compacted, err := p.findLastRemoval(ctx, c)
	if oldest := max(compacted, p.CompactTo); err == nil && oldest > 1 {
		err = p.passDeletedPut(ctx, c, oldest)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// findLastRemoval sets Last, and sets CompactTo to the last uncompacted revision that replaced or deleted a value.
func (p *Plan) findLastRemoval(ctx context.Context, c *client.Client) (compacted int64, _ error) {
	for q := (client.VersionsQuery{KeysOnly: true}); ; {
		page, err := c.Versions(ctx, p.Span, q)
		if err != nil {
			return 0, err
		}
		for _, e := range page.Events {
			p.Last = cmp.Or(p.Last, e.Position)
			if e.Position.Revision <= page.Compacted {
				return page.Compacted, nil
			}
			if e.Delete || e.KV.Version > 1 {
				p.CompactTo = e.Position.Revision
				return page.Compacted, nil
			}
			q.Before = e.Position
		}
		if !page.More || len(page.Events) == 0 {
			return page.Compacted, nil
		}
	}
}

// passDeletedPut raises CompactTo past a revision that has both put and deleted a key of the span, because a compaction keeps the
// events of its own revision. It reads them from the feed: kv.versions omits them once the history is compacted to that revision.
func (p *Plan) passDeletedPut(ctx context.Context, c *client.Client, revision int64) error {
	put := map[string]bool{}
	key, end := p.Span.Bounds()
	for after := api.End(revision - 1); ; {
		var page kvpb.FeedResponse
		err := c.Call(ctx, api.SubjectFeedLeader, &kvpb.FeedRequest{After: position.Wire(after), Key: key, RangeEnd: end, MaxBytes: pageBytes}, &page)
		if errors.Is(err, client.ErrCompacted) {
			return nil
		} else if err != nil {
			return err
		}
		for _, e := range page.GetEvents() {
			switch name, at := string(e.GetKv().GetKey()), position.Of(e); {
			case at.Revision > revision:
				return nil
			case e.GetType() == kvpb.Event_PUT:
				put[name] = true
			case put[name] && page.GetRevision() == revision:
				return fmt.Errorf("the newest revision has an earlier value of %q, and cannot be compacted: write any key, and repeat the purge", name)
			case put[name]:
				p.Last, p.CompactTo = cmp.Or(p.Last, at), revision+1
				return nil
			}
		}
		through := position.From(page.GetThrough())
		switch {
		case page.GetRevision() < revision:
			return api.Errorf(api.KindUnavailable, "the leader has changed during the purge: try again")
		case through.Revision > revision || !through.After(after):
			return nil
		}
		after = through
	}
}

// Commit purges the retained versions, and compacts the history up to CompactTo. If that is needed and mayCompact is false, it
// fails with ErrNeedsCompaction. After it has succeeded, no linearizable read returns a value that was replaced or deleted before
// Prepare. Fan-outs and gateways return such a value until they learn of the compaction.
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
