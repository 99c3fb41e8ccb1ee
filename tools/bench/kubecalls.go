package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// callMix is what a caller does, by how often of a hundred times.
var callMix = []struct {
	share int
	do    func(*caller, context.Context) error
}{
	{45, (*caller).update}, {8, (*caller).replace}, {28, (*caller).get}, {8, (*caller).event},
	{5, (*caller).listCached}, {3, (*caller).count}, {2, (*caller).list}, {1, (*caller).listStream},
}

// callKinds are the kinds of calls that are told apart.
var callKinds = []string{"create", "update", "delete", "get", "count", "list", "list-stream", "list-cached", "event", "lease-grant"}

type object struct {
	key      string
	resource int
	revision int64 // its last change, 0 if it does not exist
}

// caller makes calls, one after the other, for the apiservers in turn.
type caller struct {
	*apiservers
	n       int
	noise   []byte
	objects []*object // its own
	took    map[string]stats.Latencies
	events  int
	lease   clientv3.LeaseID // of the last events
}

func (c *caller) run(ctx context.Context) error {
	for !c.stopping.Load() {
		n := rand.IntN(100)
		for _, call := range callMix {
			if n -= call.share; n < 0 {
				if err := call.do(c, ctx); err != nil {
					return err
				}
				break
			}
		}
	}
	return nil
}

// timed makes a call of a kind.
func (c *caller) timed(kind string, do func() error) error {
	began := time.Now()
	if err := do(); err != nil {
		return fmt.Errorf("%s: %w", kind, err)
	}
	if c.counting.Load() {
		if c.took[kind].Histogram == nil {
			c.took[kind] = stats.NewLatencies()
		}
		c.took[kind].Record(time.Since(began))
	}
	return nil
}

// server is the place of some apiserver.
func (c *caller) server() int { return rand.IntN(len(c.clients)) }

func (c *caller) client(resource int) *kubernetes.Client { return c.clients[c.server()][resource] }

func (c *caller) some() *object { return c.objects[rand.IntN(len(c.objects))] }

// value is 1 to 2 KiB that begin with the time.
func (c *caller) value() []byte {
	from := rand.IntN(len(c.noise) / 2)
	v := append([]byte(nil), c.noise[from:from+1024+rand.IntN(1024)]...)
	binary.BigEndian.PutUint64(v, uint64(time.Since(c.origin)))
	return v
}

func (c *caller) put(ctx context.Context, kind string, o *object, lease clientv3.LeaseID) error {
	return c.timed(kind, func() error {
		res, err := c.client(o.resource).OptimisticPut(ctx, o.key, c.value(), o.revision, kubernetes.PutOptions{GetOnFailure: o.revision > 0, LeaseID: lease})
		if err == nil && !res.Succeeded {
			err = fmt.Errorf("%s is not at revision %d, where its only writer left it", o.key, o.revision)
		}
		o.revision = res.Revision
		return err
	})
}

// fill creates the caller's objects.
func (c *caller) fill(ctx context.Context, client *kubernetes.Client) error {
	for batch := range slices.Chunk(c.objects, fillBatch) {
		var ops []clientv3.Op
		for _, o := range batch {
			ops = append(ops, clientv3.OpPut(o.key, string(c.value())))
		}
		res, err := client.Txn(ctx).Then(ops...).Commit()
		if err != nil {
			return fmt.Errorf("writing the objects: %w", err)
		}
		for _, o := range batch {
			o.revision = res.Header.Revision
		}
	}
	return nil
}

func (c *caller) update(ctx context.Context) error { return c.put(ctx, "update", c.some(), 0) }

// replace deletes an object and creates it again.
func (c *caller) replace(ctx context.Context) error {
	o := c.some()
	err := c.timed("delete", func() error {
		res, err := c.client(o.resource).OptimisticDelete(ctx, o.key, o.revision, kubernetes.DeleteOptions{GetOnFailure: true})
		if err == nil && !res.Succeeded {
			err = fmt.Errorf("%s is not at revision %d, where its only writer left it", o.key, o.revision)
		}
		o.revision = 0
		return err
	})
	if err != nil {
		return err
	}
	return c.put(ctx, "create", o, 0)
}

func (c *caller) get(ctx context.Context) error {
	return c.timed("get", func() error {
		o := c.some()
		res, err := c.client(o.resource).Get(ctx, o.key, kubernetes.GetOptions{})
		if err == nil && (res.KV == nil || res.KV.ModRevision != o.revision) {
			err = fmt.Errorf("%s is %v, not at revision %d", o.key, res.KV, o.revision)
		}
		return err
	})
}

// event creates an object that ends with a lease, which many share.
func (c *caller) event(ctx context.Context) error {
	if c.events%kubernetesLeaseShare == 0 {
		err := c.timed("lease-grant", func() error {
			res, err := c.client(0).Grant(ctx, drivers.LeaseTTLSeconds)
			if err == nil {
				c.lease = res.ID
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	c.events++
	return c.put(ctx, "event", &object{key: fmt.Sprintf("/registry/events/%d/caller-%02d-%08d", c.origin.UnixNano(), c.n, c.events)}, c.lease)
}

func (c *caller) count(ctx context.Context) error {
	return c.timed("count", func() error {
		resource := rand.IntN(len(c.resources))
		n, err := c.client(resource).Count(ctx, c.resources[resource], kubernetes.CountOptions{})
		if err == nil && n == 0 {
			err = errors.New("there is nothing")
		}
		return err
	})
}

// list reads a resource in pages.
func (c *caller) list(ctx context.Context) error {
	return c.timed("list", func() error {
		resource := rand.IntN(len(c.resources))
		_, _, err := listPages(ctx, c.client(resource), c.resources[resource], kubernetesPage)
		return err
	})
}

// listPages reads all objects below a prefix in pages, 0 for one, at the revision
// of the first of them, and gives their revisions.
func listPages(ctx context.Context, client *kubernetes.Client, prefix string, limit int64) (objects map[string]int64, at int64, err error) {
	objects = map[string]int64{}
	for next := (kubernetes.ListOptions{Limit: limit}); ; {
		res, err := client.List(ctx, prefix, next)
		if err != nil {
			return nil, 0, err
		}
		for _, kv := range res.Kvs {
			objects[string(kv.Key)] = kv.ModRevision
			next.Continue = string(kv.Key) + "\x00"
		}
		if at == 0 {
			at = res.Revision
		}
		if next.Revision = at; int64(len(res.Kvs)) == res.Count {
			return objects, at, nil
		}
		if limit == 0 || int64(len(res.Kvs)) != limit || res.Count < limit {
			return nil, 0, fmt.Errorf("a page has %d objects of %d, and should have %d", len(res.Kvs), res.Count, limit)
		}
	}
}

func (c *caller) listStream(ctx context.Context) error {
	return c.timed("list-stream", func() error {
		resource := rand.IntN(len(c.resources))
		stream, err := c.client(resource).GetStream(ctx, c.resources[resource], clientv3.WithPrefix())
		if err != nil {
			return err
		}
		res, err := clientv3.GetStreamToGetResponse(stream)
		if err == nil && int64(len(res.Kvs)) != res.Count {
			err = fmt.Errorf("%d objects of %d", len(res.Kvs), res.Count)
		}
		return err
	})
}

// listCached is a consistent list from an apiserver's cache: it asks for the
// revision and waits until the cache has it.
func (c *caller) listCached(ctx context.Context) error {
	return c.timed("list-cached", func() error {
		server, resource := c.server(), rand.IntN(len(c.resources))
		prefix := c.resources[resource]
		res, err := c.clients[server][resource].Client.Get(ctx, prefix[:len(prefix)-1], clientv3.WithLimit(1))
		if err != nil {
			return err
		}
		return c.caches[server][resource].await(ctx, res.Header.Revision)
	})
}

// compactPeriod is an apiserver's five minutes, in a run of seconds.
const compactPeriod = time.Second

// compact compacts up to where the store was a period before, as the apiserver
// does that wins the race for it.
func (a *apiservers) compact(ctx context.Context) error {
	client, version, before := a.clients[0][0].Client, int64(0), int64(0)
	for !a.stopping.Load() && ctx.Err() == nil {
		res, err := client.Txn(ctx).If(clientv3.Compare(clientv3.Version("compact_rev_key"), "=", version)).
			Then(clientv3.OpPut("compact_rev_key", strconv.FormatInt(before, 10))).Else(clientv3.OpGet("compact_rev_key")).Commit()
		if err == nil && !res.Succeeded { // this is not the store's first run of the row
			version = res.Responses[0].GetResponseRange().Kvs[0].Version
			continue
		}
		if err == nil && before > 0 {
			_, err = client.Compact(ctx, before)
		}
		if err != nil {
			return fmt.Errorf("compact: %w", err)
		}
		version, before = version+1, res.Header.Revision
		wait.Sleep(ctx, compactPeriod)
	}
	return nil
}
