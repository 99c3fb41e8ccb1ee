package admin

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

// purgePageBytes bounds a page of the feed.
const purgePageBytes = 256 << 10

// hidingVersion is the cluster version from which a purge hides values in the history.
const hidingVersion = 11

// ErrNeedsCompaction is wrapped by the error of a purge that would leave values readable, and has therefore changed nothing.
var ErrNeedsCompaction = errors.New("nothing was purged, because earlier values stay readable until the history of all keys is compacted")

// PurgePlan is what it takes to make the earlier values of a span unreadable.
type PurgePlan struct {
	Span client.Span
	// Last is the position of the span's newest stored change. It is zero if no version is stored, as for a mistyped key.
	Last api.Position
	// CompactTo is the first revision whose history has no earlier value of the span, or 0 if that is compacted already. Usually
	// it is the last revision that replaced or deleted such a value.
	CompactTo int64
	// Hides says that the purge needs no compaction, because it hides the values in the history within a minute.
	Hides bool

	uncompactable error // why no compaction can remove all earlier values, or nil
}

// PreparePurge reads the versions of a span, and changes nothing.
func PreparePurge(ctx context.Context, c *client.Client, span client.Span) (*PurgePlan, error) {
	ctx = client.OneStore(ctx)
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	p := &PurgePlan{Span: span, Hides: status.GetClusterVersion() >= hidingVersion}
	compacted, err := p.findLastRemoval(ctx, c)
	if oldest := max(compacted, p.CompactTo); err == nil && oldest > 1 {
		err = p.passDeletedPut(ctx, c, oldest)
	}
	if err == nil && !p.Hides {
		err = p.uncompactable
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// findLastRemoval sets Last, and sets CompactTo to the last uncompacted revision that replaced or deleted a value.
func (p *PurgePlan) findLastRemoval(ctx context.Context, c *client.Client) (compacted int64, _ error) {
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
func (p *PurgePlan) passDeletedPut(ctx context.Context, c *client.Client, revision int64) error {
	put := map[string]bool{}
	key, end := p.Span.Bounds()
	for after := api.End(revision - 1); ; {
		var page kvpb.FeedResponse
		err := c.Call(ctx, api.SubjectFeedLeader, &kvpb.FeedRequest{After: position.Wire(after), Key: key, RangeEnd: end, MaxBytes: purgePageBytes}, &page)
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
				p.uncompactable = fmt.Errorf("the newest revision has an earlier value of %q, and cannot be compacted: write any key, and repeat the purge", name)
				return nil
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

// Commit purges the retained versions, and compacts the history up to CompactTo. If mayCompact is false, it compacts nothing,
// and fails with ErrNeedsCompaction unless p.Hides or no compaction is needed. After it has succeeded, no linearizable read returns a
// value that was replaced or deleted before PreparePurge, or for at most a minute if the result has CompactTo. Fan-outs and
// gateways return such a value until they learn of the compaction.
func (p *PurgePlan) Commit(ctx context.Context, c *client.Client, mayCompact bool) (*client.PurgeResult, error) {
	switch {
	case p.CompactTo != 0 && !mayCompact && !p.Hides:
		return nil, fmt.Errorf("%w to revision %d", ErrNeedsCompaction, p.CompactTo)
	case p.uncompactable != nil && mayCompact:
		return nil, p.uncompactable
	}
	res, err := c.Purge(ctx, p.Span)
	if err != nil {
		return nil, err
	}
	if p.CompactTo == 0 || !mayCompact {
		res.CompactTo = p.CompactTo
		return res, nil
	}
	res.CompactTo = 0
	if _, err := c.Compact(ctx, p.CompactTo, true); err != nil && !errors.Is(err, client.ErrCompacted) {
		return nil, fmt.Errorf("%d retained versions were purged, but the compaction to revision %d failed: %w", res.Purged, p.CompactTo, err)
	}
	return res, nil
}
