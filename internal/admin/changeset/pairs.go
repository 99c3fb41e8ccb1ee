package changeset

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/libs/client"
)

// concurrentKeys is the number of keys whose versions are read at the same time.
const concurrentKeys = 16

// pairs yields the versions that keys had at two moments, in the order of the keys. It may omit keys that are the same at both.
func pairs(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx := client.OneStore(ctx)
		changed, err := findChanged(ctx, c, span, from, to)
		switch {
		case err != nil && !IsOutsideHistory(err): // the listings explain that error, or use retained versions
			yield(Change{}, err)
		case changed == nil:
			listedPairs(ctx, c, span, from, to)(yield)
		default:
			changed.pairs(ctx, c)(yield)
		}
	}
}

// listedPairs is like pairs, but lists the whole span at both moments.
func listedPairs(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		past := newPastReader(c)
		old, stop := iter.Pull2(past.list(ctx, span, from))
		defer stop()
		now, stop := iter.Pull2(past.list(ctx, span, to))
		defer stop()
		a, err := pull(old)
		b, failed := pull(now)
		for err == nil && failed == nil && (a != nil || b != nil) {
			d := Change{From: a, To: b}
			if a != nil && b != nil && a.Key != b.Key {
				if a.Key < b.Key {
					d.To = nil
				} else {
					d.From = nil
				}
			}
			if d.purged = past.take(d.Key()); !yield(d, nil) {
				return
			}
			if d.From != nil {
				a, err = pull(old)
			}
			if d.To != nil {
				b, failed = pull(now)
			}
		}
		if err = cmp.Or(err, failed); err != nil {
			yield(Change{}, err)
		}
	}
}

// pull returns the next key, nil at the end.
func pull(next func() (client.KeyValue, error, bool)) (*client.KeyValue, error) {
	kv, err, ok := next()
	if err != nil || !ok {
		return nil, err
	}
	return &kv, nil
}

// pairs reads both versions of each changed key. The events would not do: they lack what is needed to restore a key of a bucket.
func (k *changedKeys) pairs(ctx context.Context, c *client.Client) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for keys := range slices.Chunk(k.keys, concurrentKeys) {
			changes, errs := make([]Change, len(keys)), make([]error, 2*len(keys))
			purged := make([]bool, 2*len(keys))
			var reads sync.WaitGroup
			for i, key := range keys {
				reads.Go(func() { changes[i].From, purged[2*i], errs[2*i] = versionAt(ctx, c, key, k.from) })
				reads.Go(func() { changes[i].To, purged[2*i+1], errs[2*i+1] = versionAt(ctx, c, key, k.to) })
			}
			reads.Wait()
			if err := cmp.Or(errs...); err != nil {
				yield(Change{}, err)
				return
			}
			for i, d := range changes {
				d.purged = purged[2*i] || purged[2*i+1]
				if d != (Change{}) && !yield(d, nil) {
					return
				}
			}
		}
	}
}

// versionAt returns a key as of a revision, or nil if it did not exist.
func versionAt(ctx context.Context, c *client.Client, key string, revision int64) (_ *client.KeyValue, purged bool, _ error) {
	past := newPastReader(c)
	for kv, err := range past.list(ctx, client.Key(key), client.Moment{Revision: revision}) {
		return &kv, past.take(key), err
	}
	return nil, false, nil
}
