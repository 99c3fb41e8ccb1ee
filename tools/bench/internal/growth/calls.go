package growth

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/libs/client"
)

// goCall makes a listing call of the Go client, and returns the number of items.
func (s *site) goCall(ctx context.Context, call, prefix string) (int, error) {
	c, span := s.client, client.Prefix(prefix)
	switch call {
	case "List":
		return length(c.List(ctx, span))
	case "ListAt":
		status, err := c.Status(ctx)
		if err != nil {
			return 0, err
		}
		return length(c.ListAt(ctx, span, client.Moment{Revision: status.Revision}))
	case "History":
		return length(c.History(ctx, span, 1))
	case "Leases":
		return length(c.Leases(ctx))
	case "LeaseInfo":
		lease, err := c.LeaseInfo(ctx, 1, true)
		return len(lease.Keys) - 1, err // without its key in the queue
	case "Snapshot":
		snapshot, err := c.Snapshot(ctx, span)
		if err != nil {
			return 0, err
		}
		return snapshot.Len(), nil
	case "View":
		view, err := c.View(ctx, span)
		if err != nil {
			return 0, err
		}
		defer view.Close()
		return view.Snapshot().Len(), nil
	}
	return 0, fmt.Errorf("there is no call %s", call)
}

func length[T any](items iter.Seq2[T, error]) (n int, err error) {
	for _, err := range items {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// keyValueCall makes a call of nats.go that consists of several requests, and returns the number of entries. The arguments are
// a bucket and, for a watch, a filter.
func (s *site) keyValueCall(ctx context.Context, call, arguments string) (n int, err error) {
	bucket, filter, _ := strings.Cut(arguments, " ")
	js, err := jetstream.New(s.nats)
	if err != nil {
		return 0, err
	}
	kv, err := js.KeyValue(ctx, bucket)
	if err != nil {
		return 0, err
	}
	switch call {
	case "Keys":
		keys, err := kv.Keys(ctx)
		return len(keys), err
	case "History":
		entries, err := kv.History(ctx, filter)
		return len(entries), err
	case "PurgeDeletes":
		return 0, kv.PurgeDeletes(ctx, jetstream.DeleteMarkersOlderThan(-1))
	case "Delete":
		return 0, kv.Delete(ctx, filter)
	case "Purge":
		return 0, kv.Purge(ctx, filter)
	case "Watch":
		watcher, err := kv.Watch(ctx, filter)
		if err != nil {
			return 0, err
		}
		for <-watcher.Updates() != nil { // nil follows the initial values
			n++
		}
		return n, watcher.Stop()
	}
	return 0, fmt.Errorf("there is no call %s", call)
}

// fillBucket creates a bucket with n keys.
func (s *site) fillBucket(ctx context.Context, name string, n int) error {
	js, err := jetstream.New(s.nats)
	if err != nil {
		return err
	}
	kv, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: name})
	if err != nil {
		return err
	}
	return concurrently(n, func(i int) error {
		_, err := kv.Put(ctx, strings.ReplaceAll(keyName(i), "/", "."), []byte(value))
		return err
	})
}
