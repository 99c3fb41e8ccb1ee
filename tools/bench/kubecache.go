package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"

	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// progressPeriod is how often an apiserver asks for progress while somebody waits
// for its cache.
const progressPeriod = 100 * time.Millisecond

// cache is an apiserver's of one resource, kept by a watch. It has the mod revision
// of every object, which tells of anything that the watch left out, gave twice or
// in another order.
type cache struct {
	of     *apiservers
	client *kubernetes.Client
	prefix string
	// watching is the context of the watch: progress is asked for on its stream.
	watching context.Context

	mu      sync.Mutex
	took    stats.Latencies   // from the call of a put to its delivery
	objects map[string]*int64 // by key, 0 for those that do not exist
	at      int64             // all events up to here came
	err     error             // why there are no more
	changed chan struct{}     // closed at the next change
	asked   time.Time         // for progress
}

// begin lists, and watches from there.
func (c *cache) begin(ctx context.Context) error {
	c.watching = clientv3.WithRequireLeader(ctx)
	objects, at, err := listPages(ctx, c.client, c.prefix, 0)
	if err != nil {
		return err
	}
	c.objects, c.at, c.changed = map[string]*int64{}, at, make(chan struct{})
	for key, revision := range objects {
		c.objects[key] = &revision
	}
	events := c.client.Watch(c.watching, c.prefix, clientv3.WithPrefix(), clientv3.WithRev(at+1), clientv3.WithPrevKV(), clientv3.WithProgressNotify())
	go func() {
		for r := range events {
			c.take(r)
		}
	}()
	return nil
}

func (c *cache) take(r clientv3.WatchResponse) {
	now := time.Since(c.of.origin)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.at
	for _, e := range r.Events {
		if c.err == nil && e.Kv.ModRevision <= before {
			c.err = fmt.Errorf("an event of revision %d after revision %d", e.Kv.ModRevision, before)
		}
		if c.err == nil {
			c.err = c.apply(e)
		}
		if e.Type == clientv3.EventTypePut && c.of.counting.Load() {
			c.took.Record(now - time.Duration(binary.BigEndian.Uint64(e.Kv.Value)))
		}
		c.at = max(c.at, e.Kv.ModRevision)
	}
	if r.Err() != nil && c.err == nil {
		c.err = r.Err()
	}
	if r.IsProgressNotify() {
		c.at = max(c.at, r.Header.Revision)
	}
	if c.at > before || c.err != nil {
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// apply changes an object, which has to be as the event says that it was.
func (c *cache) apply(e *clientv3.Event) error {
	known := c.objects[string(e.Kv.Key)]
	if known == nil {
		known = new(int64)
		c.objects[string(e.Kv.Key)] = known
	}
	was := int64(0)
	if e.PrevKv != nil {
		was = e.PrevKv.ModRevision
	}
	if was != *known || e.IsCreate() != (was == 0) {
		return fmt.Errorf("%v of %s at revision %d follows %d, but the one before was of %d", e.Type, e.Kv.Key, e.Kv.ModRevision, was, *known)
	}
	if *known = e.Kv.ModRevision; e.Type == clientv3.EventTypeDelete {
		*known = 0
	}
	return nil
}

// await waits until everything up to a revision came, and asks for progress
// meanwhile.
func (c *cache) await(ctx context.Context, revision int64) error {
	for {
		c.mu.Lock()
		at, err, changed := c.at, c.err, c.changed
		pause := progressPeriod - time.Since(c.asked)
		ask := err == nil && at < revision && pause <= 0
		if ask {
			c.asked, pause = time.Now(), progressPeriod
		}
		c.mu.Unlock()
		if err != nil || at >= revision {
			return err
		}
		if ask {
			if err := c.client.RequestProgress(c.watching); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// check holds the cache against the store, when nobody writes any more.
func (c *cache) check(ctx context.Context) error {
	objects, at, err := listPages(ctx, c.client, c.prefix, 0)
	if err != nil {
		return err
	}
	if err := c.await(ctx, at); err != nil {
		return fmt.Errorf("the watch of %s: %w", c.prefix, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	exist := 0
	for key, revision := range c.objects {
		if *revision != objects[key] {
			return fmt.Errorf("the watch has %s at revision %d, the store at %d", key, *revision, objects[key])
		}
		if *revision > 0 {
			exist++
		}
	}
	if exist != len(objects) {
		return fmt.Errorf("the watch of %s has %d objects, the store %d", c.prefix, exist, len(objects))
	}
	return nil
}
