package changeset

import (
	"context"
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// purgedChunkKeys is how many keys are read together in a span that has purged values.
const purgedChunkKeys = 64

// pastReader lists keys as of earlier moments, although some of their values have been purged. One goroutine may use it.
type pastReader struct {
	c      *client.Client
	purged map[string]bool // the keys that were yielded without their values
}

func newPastReader(c *client.Client) pastReader { return pastReader{c, map[string]bool{}} }

// list is like Client.ListAt. A node refuses a whole page for one purged value, so after the first refusal, list continues with the
// keys alone and then reads their values in small ranges.
func (r pastReader) list(ctx context.Context, span client.Span, at client.Moment) iter.Seq2[client.KeyValue, error] {
	return func(yield func(client.KeyValue, error) bool) {
		last, refused := "", false
		for kv, err := range r.c.ListAt(ctx, span, at) {
			if refused = api.IsPurged(err); !refused {
				if last = kv.Key; !yield(kv, err) {
					return
				}
			}
		}
		if !refused {
			return
		}
		var keys []client.KeyValue
		for kv, err := range r.c.ListAt(ctx, span, at, client.KeysOnly()) {
			if err != nil {
				yield(kv, err)
				return
			}
			if kv.Key > last {
				keys = append(keys, kv)
			}
			if len(keys) == purgedChunkKeys {
				if !r.withValues(ctx, keys, at, yield) {
					return
				}
				keys = nil
			}
		}
		r.withValues(ctx, keys, at, yield)
	}
}

// withValues yields consecutive keys with their values, and finds those that were purged by bisection. It returns false if the
// listing has ended.
func (r pastReader) withValues(ctx context.Context, keys []client.KeyValue, at client.Moment, yield func(client.KeyValue, error) bool) bool {
	if len(keys) == 0 {
		return true
	}
	for kv, err := range r.c.ListAt(ctx, spanFromTo(keys[0].Key, keys[len(keys)-1].Key), at) {
		switch {
		case api.IsPurged(err) && len(keys) == 1:
			r.purged[keys[0].Key] = true
			return yield(keys[0], nil)
		case api.IsPurged(err):
			return r.withValues(ctx, keys[:len(keys)/2], at, yield) && r.withValues(ctx, keys[len(keys)/2:], at, yield)
		case !yield(kv, err) || err != nil:
			return false
		}
		keys = keys[min(1, len(keys)):]
	}
	return true
}

// take reports whether a key was yielded without its value, and forgets that.
func (r pastReader) take(key string) bool {
	defer delete(r.purged, key)
	return r.purged[key]
}
