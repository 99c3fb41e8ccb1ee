package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// VersionsQuery selects a page of Versions. The zero value is the newest page.
type VersionsQuery struct {
	Before   api.Position // exclusive; zero: start with the newest change
	After    int64        // only changes of later revisions; 0: all
	Limit    int64        // 0: the server's limit
	KeysOnly bool         // leave out the values
	Prev     bool         // include the state before each change, where it is still stored
}

// VersionsPage is a page of changes, newest first.
type VersionsPage struct {
	Events []Event
	// More means that there are older changes. To get them, set Before to the position of the last event.
	More bool
	// Truncated, on the last page, means that older versions may have been removed. With After, only those of later revisions count.
	Truncated bool
	// TTLsChanged, on the last page of a query with After, means that a bucket may have changed the time to live of some of the
	// keys since that revision. Such a change has no events.
	TTLsChanged bool
	Revision    int64 // the store's current revision
	Compacted   int64
}

// Versions returns the changes of a span that are still stored, newest first: those that are
// not compacted, the current values, and what retention rules keep. It is linearizable.
func (c *Client) Versions(ctx context.Context, s Span, q VersionsQuery) (*VersionsPage, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	req := &kvpb.VersionsRequest{Key: s.key, RangeEnd: s.end, AfterRevision: q.After, Limit: q.Limit, KeysOnly: q.KeysOnly, PrevKv: q.Prev}
	if q.Before != (api.Position{}) {
		req.Before = position.Wire(q.Before)
	}
	var resp kvpb.VersionsResponse
	err := c.Call(ctx, api.SubjectVersions, req, &resp)
	if q.After > 0 && errors.Is(err, ErrBadRequest) { // during a rolling upgrade, a node may not know after_revision
		return c.filteredVersions(ctx, s, q)
	} else if err != nil {
		return nil, err
	}
	page := &VersionsPage{More: resp.More, Truncated: resp.Truncated, TTLsChanged: resp.TtlsChanged, Revision: resp.Revision, Compacted: resp.Compacted}
	for _, e := range resp.Events {
		page.Events = append(page.Events, eventOf(e))
	}
	return page, nil
}

// filteredVersions is Versions, but applies q.After in the client. It assumes the worst of what only the node could tell.
func (c *Client) filteredVersions(ctx context.Context, s Span, q VersionsQuery) (*VersionsPage, error) {
	after := q.After
	q.After = 0
	page, err := c.Versions(ctx, s, q)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(page.Events, func(e Event) bool { return e.Position.Revision <= after }); i >= 0 {
		page.Events, page.More = page.Events[:i], false
	}
	page.Truncated, page.TTLsChanged = !page.More && after < page.Compacted, !page.More
	return page, nil
}

// Moment is a point in the store's history: a revision or a time, not both. The zero value is
// the present.
type Moment struct {
	Revision int64
	Time     time.Time
}

func (m Moment) request(s Span) (*kvpb.RangeAtRequest, error) {
	req := &kvpb.RangeAtRequest{Key: s.key, RangeEnd: s.end, Revision: m.Revision}
	if m.Time.IsZero() {
		return req, nil
	}
	if !m.Time.After(time.Unix(0, 0)) || m.Time.After(time.Unix(0, math.MaxInt64)) {
		return nil, api.Errorf(api.KindBadRequest, "the time %s is not between 1970 and 2262", m.Time.Format(time.RFC3339))
	}
	req.TimeNanos = m.Time.UnixNano()
	return req, nil
}

// RevisionAt returns the store's revision at a time. The error is ErrFutureRevision for a
// time in the future, and ErrCompacted for one before the history.
func (c *Client) RevisionAt(ctx context.Context, t time.Time) (int64, error) {
	if t.IsZero() {
		return 0, api.Errorf(api.KindBadRequest, "the time is zero")
	}
	req, err := Moment{Time: t}.request(Span{})
	if err != nil {
		return 0, err
	}
	var resp kvpb.RangeAtResponse
	err = c.Call(ctx, api.SubjectRangeAt, req, &resp)
	return resp.AtRevision, err
}

// GetAt reads a key as of a moment, like ListAt. The error is ErrNotFound if it did not exist then.
func (c *Client) GetAt(ctx context.Context, key string, at Moment) (KeyValue, error) {
	for kv, err := range c.ListAt(ctx, Key(key), at) {
		return kv, err
	}
	return KeyValue{}, api.Errorf(api.KindNotFound, "the key %q did not exist at that point", key)
}

// ListAt is like List, but reads the keys as of an earlier revision or time. Before the compacted revision, it reads the versions
// that retention rules have kept, and fails with ErrCompacted unless those are complete for the span. Of the options, only Limit
// and KeysOnly apply.
func (c *Client) ListAt(ctx context.Context, s Span, at Moment, opts ...ReadOption) iter.Seq2[KeyValue, error] {
	return func(yield func(KeyValue, error) bool) {
		ctx := OneStore(ctx)
		req, err := at.request(s)
		if err == nil {
			err = s.check()
		}
		if err != nil {
			yield(KeyValue{}, err)
			return
		}
		options := rangeRequest(s, opts)
		if options.Folders {
			yield(KeyValue{}, api.Errorf(api.KindBadRequest, "ListAt cannot list folders: use List with AtRevision"))
			return
		}
		req.Limit, req.KeysOnly = options.Limit, options.KeysOnly
		for {
			page, err := c.rangeAt(ctx, req)
			if err != nil {
				yield(KeyValue{}, err)
				return
			}
			for _, kv := range page.Kvs {
				found := keyValueOf(kv)
				found.BucketOwned = kv.BucketOwned
				found.NeverExpires = kv.OwnTtlMillis < 0
				if !yield(found, nil) {
					return
				}
			}
			if !page.More || len(page.Kvs) == 0 {
				return
			}
			req.Key = []byte(string(page.Kvs[len(page.Kvs)-1].Key) + "\x00")
			req.Revision, req.TimeNanos = page.AtRevision, 0
		}
	}
}

// rangeAt reads one page for ListAt. It uses a kv.range request where that suffices.
func (c *Client) rangeAt(ctx context.Context, req *kvpb.RangeAtRequest) (*kvpb.RangeAtResponse, error) {
	if req.TimeNanos == 0 {
		var page kvpb.RangeResponse
		err := c.page(ctx, api.SubjectRange, &kvpb.RangeRequest{Key: req.Key, RangeEnd: req.RangeEnd, Revision: req.Revision, Limit: req.Limit, KeysOnly: req.KeysOnly}, &page)
		if !errors.Is(err, ErrCompacted) {
			return &kvpb.RangeAtResponse{AtRevision: cmp.Or(req.Revision, page.Revision), Kvs: page.Kvs, More: page.More}, err
		}
	}
	var page kvpb.RangeAtResponse
	err := c.page(ctx, api.SubjectRangeAt, req, &page)
	return &page, err
}
