package changeset

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Reading only the changed keys of a span must cost less than listing the span twice.
const (
	// listedKeysMax is the number of keys up to which a span is always listed.
	listedKeysMax = 1024
	// listedPerEvent is how many keys can be listed for several times the cost of reading one event.
	listedPerEvent = 8
	// listedPerRead is how many keys can be listed for the cost of reading one key by itself.
	listedPerRead = 128
	// changedKeysMax bounds the names of changed keys in memory.
	changedKeysMax = 4096
)

// changedKeys has all keys of a span that may differ between two revisions.
type changedKeys struct {
	from, to int64
	keys     []string // sorted
}

// IsOutsideHistory reports whether an error says that a revision or time is before or after the history, or cannot be in it.
func IsOutsideHistory(err error) bool {
	return errors.Is(err, client.ErrCompacted) || errors.Is(err, client.ErrFutureRevision) || errors.Is(err, client.ErrBadRequest)
}

// findChanged takes the keys that were written between two moments from the history. It returns nil if the history may lack a
// change, or if listing the span is cheaper.
func findChanged(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment) (*changedKeys, error) {
	if _, end := span.Bounds(); len(end) == 0 {
		return nil, nil
	}
	options := []client.ReadOption{client.CountOnly()}
	if present := (client.Moment{}); from != present && to != present {
		options = append(options, client.KeysOnly()) // only a read of the present waits for a bucket's purge in progress
	}
	now, err := c.Range(ctx, span, options...)
	if err != nil || now.Count <= listedKeysMax {
		return nil, err
	}
	k := &changedKeys{}
	if k.from, err = revisionOf(ctx, c, from, now.Revision); err != nil {
		return nil, err
	}
	if k.to, err = revisionOf(ctx, c, to, now.Revision); err != nil {
		return nil, err
	}
	if min(k.from, k.to) < 1 || max(k.from, k.to) > now.Revision {
		return nil, nil
	}
	// If no retention rule covers a compacted revision, its first key fails without the pass over the span that its events take.
	next, stop := iter.Pull2(c.ListAt(ctx, span, client.Moment{Revision: min(k.from, k.to)}, client.Limit(1), client.KeysOnly()))
	defer stop()
	if _, err := pull(next); err != nil {
		return nil, err
	}
	complete, err := k.read(ctx, c, span, int(now.Count/listedPerEvent), int(min(now.Count/listedPerRead, changedKeysMax)))
	if errors.Is(err, client.ErrTimeout) && ctx.Err() == nil { // that pass is one request, while a listing has many short ones
		return nil, nil
	} else if err != nil || !complete {
		return nil, err
	}
	return k, nil
}

// revisionOf returns the revision of a moment, given that of the present.
func revisionOf(ctx context.Context, c *client.Client, m client.Moment, present int64) (int64, error) {
	switch {
	case !m.Time.IsZero():
		return c.RevisionAt(ctx, m.Time)
	case m.Revision == 0:
		return present, nil
	}
	return m.Revision, nil
}

// read sets k.keys from the events between the two revisions. It reports false if those exceed a limit, or may lack a change.
func (k *changedKeys) read(ctx context.Context, c *client.Client, span client.Span, eventsMax, keysMax int) (complete bool, err error) {
	keys, events := map[string]bool{}, 0
	q := client.VersionsQuery{After: min(k.from, k.to), Before: api.Position{Revision: max(k.from, k.to) + 1}, KeysOnly: true}
	for {
		page, err := c.Versions(ctx, span, q)
		if err != nil {
			return false, err
		}
		for _, e := range page.Events {
			keys[e.KV.Key], q.Before = true, e.Position
		}
		events += len(page.Events)
		if len(keys) > keysMax || (page.More && (events > eventsMax || len(page.Events) == 0)) {
			return false, nil
		}
		if !page.More {
			k.keys = slices.Sorted(maps.Keys(keys))
			return !page.Truncated && !page.TTLsChanged, nil
		}
	}
}
