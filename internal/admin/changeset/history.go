package changeset

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// spansOfRevision returns sorted spans that together contain all keys which a revision changed within span. If there are at most
// api.MaxTxnOps such keys, each gets its own span, because many unchanged keys may lie between them. Otherwise one span reaches
// from the first key to the last.
func spansOfRevision(ctx context.Context, c *client.Client, span client.Span, revision int64) ([]client.Span, error) {
	status, err := c.Versions(ctx, span, client.VersionsQuery{After: math.MaxInt64, Limit: 1, KeysOnly: true}) // selects no events
	switch {
	case err != nil:
		return nil, err
	case revision > status.Revision:
		return nil, api.Errorf(api.KindFutureRevision, "revision %d does not exist yet: the newest is %d", revision, status.Revision)
	}
	keys := map[string]bool{} // stops growing above api.MaxTxnOps
	var first, last string
	q := client.VersionsQuery{Before: api.Position{Revision: revision + 1}, After: revision - 1, KeysOnly: true}
	for page, more := status, revision > 1; more; { // revision 1 is the empty store
		if revision > page.Compacted {
			if page, err = c.Versions(ctx, span, q); err != nil {
				return nil, err
			}
		}
		if revision <= page.Compacted { // some of the revision's events may be gone
			return []client.Span{span}, nil
		}
		more = page.More && len(page.Events) > 0
		for _, e := range page.Events {
			if len(keys) == 0 {
				first = e.KV.Key
			}
			if len(keys) <= api.MaxTxnOps {
				keys[e.KV.Key] = true
			}
			first, last = min(first, e.KV.Key), max(last, e.KV.Key)
			q.Before = e.Position
		}
	}
	if len(keys) == 0 {
		return nil, api.Errorf(api.KindNotFound, "revision %d changed none of the selected keys", revision)
	}
	if len(keys) > api.MaxTxnOps {
		return []client.Span{spanFromTo(first, last)}, nil
	}
	var spans []client.Span
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		spans = append(spans, client.Key(key))
	}
	return spans, nil
}

// spanFromTo is the keys from first to last, both included.
func spanFromTo(first, last string) client.Span {
	if first == last {
		return client.Key(first)
	}
	return client.Interval(first, last+"\x00")
}

// laterChanges returns, for each key in changes that was written after revision, the key's newest event. changes must be sorted
// and not empty. If one such event has left its key in another state than the key's change would, that is a conflict, and only
// that event is returned.
func laterChanges(ctx context.Context, c *client.Client, changes []Change, revision int64) (map[string]client.Event, error) {
	span, later := spanFromTo(changes[0].Key(), changes[len(changes)-1].Key()), map[string]client.Event{}
	q := client.VersionsQuery{After: revision}
	if len(changes) == 1 {
		q.Limit = 1
	}
	for {
		page, err := c.Versions(ctx, span, q)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			q.Before = e.Position
			i, wanted := slices.BinarySearchFunc(changes, e.KV.Key, func(c Change, key string) int { return strings.Compare(c.Key(), key) })
			if _, seen := later[e.KV.Key]; !wanted || seen {
				continue
			}
			if !isRestoredBy(changes[i], e) { // one conflict is enough, and its value may be large
				return map[string]client.Event{e.KV.Key: e}, nil
			}
			later[e.KV.Key] = e
		}
		if !page.More || len(page.Events) == 0 || len(later) == len(changes) {
			return later, nil
		}
	}
}
