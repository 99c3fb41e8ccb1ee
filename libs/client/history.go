package client

import (
	"context"
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// HistoryOption says what History gives.
type HistoryOption func(*kvpb.HistoryRequest)

// PrevValues gives the state before each event, where it is not compacted.
func PrevValues() HistoryOption { return func(r *kvpb.HistoryRequest) { r.PrevKv = true } }

// PageLimit fetches at most n events at a time.
func PageLimit(n int64) HistoryOption { return func(r *kvpb.HistoryRequest) { r.Limit = n } }

// History iterates over the changes of a span from a revision on, that one
// included, up to now, in order: it contains every write that was acknowledged
// before the iteration began. It ends after the first error; ErrCompacted if the
// revision is below the compacted one. The fan-out learns of a compaction a little
// later, and returns the complete history until then.
func (c *Client) History(ctx context.Context, s Span, from int64, opts ...HistoryOption) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		ctx := OneStore(ctx)
		now, err := c.currentRevision(ctx, s)
		for since := api.End(max(from, 1) - 1); err == nil; {
			var page *kvpb.HistoryResponse
			if page, err = c.historyPage(ctx, s, since, now, opts); err != nil {
				break
			}
			for _, e := range page.GetEvents() {
				if !yield(eventOf(e), nil) {
					return
				}
			}
			if reaches(page, now) {
				return
			}
			since = position.From(page.GetThrough())
		}
		yield(Event{}, err)
	}
}

// currentRevision reads the store's revision linearizably. It needs no permission beyond
// the span. With both of these options, a node answers even while a bucket's purge has yet to remove the key.
func (c *Client) currentRevision(ctx context.Context, s Span) (int64, error) {
	if err := s.check(); err != nil {
		return 0, err
	}
	r, err := c.Range(ctx, Span{key: s.key}, CountOnly(), KeysOnly())
	if api.KindOf(err) == api.KindPermissionDenied && len(s.end) > 0 { // get the refusal that names the span, not its first key
		r, err = c.Range(ctx, s, CountOnly(), KeysOnly())
	}
	if err != nil {
		return 0, err
	}
	return r.Revision, nil
}

// historyPage waits for a page that advances or reaches a revision: the fan-out follows
// the store a little later.
func (c *Client) historyPage(ctx context.Context, s Span, since api.Position, revision int64, opts []HistoryOption) (*kvpb.HistoryResponse, error) {
	ctx, cancel := c.conn.Bound(ctx)
	defer cancel()
	for pause := newBackoff(); ; {
		page, err := c.history(ctx, s, &since, opts)
		if err != nil || reaches(page, revision) || position.From(page.GetThrough()).After(since) {
			return page, err
		}
		if !pause.sleep(ctx, retry.BusyPause) {
			return nil, transport.WithCause(api.Errorf(api.KindTimeout, "the watch fan-out is at %v and has not caught up with revision %d: try again", since, revision), ctx)
		}
	}
}

// reaches reports whether a page is the last one of a history up to a revision.
func reaches(page *kvpb.HistoryResponse, revision int64) bool {
	return !page.GetMore() && page.GetThrough().GetRevision() >= revision
}

// history asks for one page. since is nil for the position of now.
func (c *Client) history(ctx context.Context, s Span, since *api.Position, opts []HistoryOption) (*kvpb.HistoryResponse, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	req := &kvpb.HistoryRequest{}
	for _, o := range opts {
		o(req)
	}
	req.Key, req.RangeEnd = s.key, s.end
	if since != nil {
		req.Since = position.Wire(*since)
	}
	var resp kvpb.HistoryResponse
	if err := c.page(ctx, api.SubjectHistory, req, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// SyncResult is where the history of a span stands.
type SyncResult struct {
	Last      api.Position // of the span's last event, or a later bound
	Published api.Position // events are published through here
	Compacted int64
	// ClusterUID is the store that the positions belong to; empty where the fan-out does not tell it.
	ClusterUID string
}

// Sync asks the watch fan-out where it stands.
func (c *Client) Sync(ctx context.Context, s Span) (*SyncResult, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	var resp kvpb.SyncResponse
	ctx = OneStore(ctx)
	if err := c.Call(ctx, api.SubjectSync, &kvpb.SyncRequest{Key: s.key, RangeEnd: s.end}, &resp); err != nil {
		return nil, err
	}
	return &SyncResult{
		Last: position.From(resp.GetLast()), Published: position.From(resp.GetPublished()),
		Compacted: resp.GetCompacted(), ClusterUID: pinOf(ctx).known(),
	}, nil
}
