package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3/kubernetes"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// The kubernetes row is what kube-apiservers ask of their store: some of them, each
// with a client and a watch for every resource.
const (
	kubernetesResources  = 20
	kubernetesNamespaces = 50
	kubernetesServers    = 10
	kubernetesCallers    = 64
	// kubernetesPage is the limit of a page of a list, and so many events share a
	// lease.
	kubernetesPage       = 500
	kubernetesLeaseShare = 1000
)

func kubernetesRow() row {
	return row{name: "kubernetes", needs: drivers.AsKubernetes, fresh: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.kubernetes(ctx, s)
	}}
}

// apiservers are the clients and what they know.
type apiservers struct {
	origin    time.Time
	resources []string               // prefixes
	clients   [][]*kubernetes.Client // by server and resource
	caches    [][]*cache             // likewise
	counting  atomic.Bool            // in the measured time
	stopping  atomic.Bool
}

func (b *bench) kubernetes(ctx context.Context, s drivers.System) (r result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	session, err := s.Open(ctx, kubernetesServers*kubernetesResources, drivers.Everywhere)
	if err != nil {
		return r, err
	}
	defer session.Close()
	a := newAPIServers(session.(*drivers.EtcdSession))
	callers := a.callers(b.objects)
	if err := a.fill(ctx, callers); err != nil {
		return r, err
	}
	if err := a.each(func(c *cache) error { return c.begin(ctx) }); err != nil {
		return r, err
	}
	errs := make(chan error, 2)
	go func() { errs <- procs.InParallel(len(callers), func(i int) error { return callers[i].run(ctx) }) }()
	go func() { errs <- a.compact(ctx) }()
	r = b.window(ctx, s.Servers(), b.time, func() { a.counting.Store(true) }, func() { a.counting.Store(false) })
	a.stopping.Store(true)
	for range 2 {
		if err := <-errs; err != nil {
			return r, err
		}
	}
	if err := a.each(func(c *cache) error { return c.check(ctx) }); err != nil {
		return r, err
	}
	a.sum(&r, callers)
	return r, ctx.Err()
}

func newAPIServers(s *drivers.EtcdSession) *apiservers {
	a := &apiservers{origin: time.Now()}
	for i := range kubernetesResources {
		a.resources = append(a.resources, fmt.Sprintf("/registry/resource%02d/", i))
	}
	for server := range slices.Chunk(s.Clients, kubernetesResources) {
		clients, caches := make([]*kubernetes.Client, len(server)), make([]*cache, len(server))
		for i, c := range server {
			clients[i] = &kubernetes.Client{Client: c}
			caches[i] = &cache{of: a, client: clients[i], prefix: a.resources[i], took: stats.NewLatencies()}
		}
		a.clients, a.caches = append(a.clients, clients), append(a.caches, caches)
	}
	return a
}

// callers shares the objects out: nobody else writes a caller's.
func (a *apiservers) callers(objects int) []*caller {
	callers := make([]*caller, kubernetesCallers)
	for i := range callers {
		noise := make([]byte, 4096) // nothing can compress it
		for at := 0; at < len(noise); at += 8 {
			binary.BigEndian.PutUint64(noise[at:], rand.Uint64())
		}
		callers[i] = &caller{apiservers: a, n: i, noise: noise, took: map[string]stats.Latencies{}}
	}
	for i := range objects {
		resource := i % kubernetesResources
		key := fmt.Sprintf("%snamespace-%02d/object-%06d", a.resources[resource], i/kubernetesResources%kubernetesNamespaces, i)
		c := callers[i%len(callers)]
		c.objects = append(c.objects, &object{key: key, resource: resource})
	}
	return callers
}

// fill creates all objects. Few do it at a time: their transactions are large.
func (a *apiservers) fill(ctx context.Context, callers []*caller) error {
	return procs.InParallel(len(a.clients), func(server int) error {
		for i := server; i < len(callers); i += len(a.clients) {
			if err := callers[i].fill(ctx, a.clients[server][0]); err != nil {
				return err
			}
		}
		return nil
	})
}

// each does something with all caches at the same time.
func (a *apiservers) each(do func(*cache) error) error {
	all := slices.Concat(a.caches...)
	return procs.InParallel(len(all), func(i int) error { return do(all[i]) })
}

// sum has the result tell of all calls together, and of each kind of them.
func (a *apiservers) sum(r *result, callers []*caller) {
	all, delivered := stats.NewLatencies(), stats.NewLatencies()
	for _, kind := range callKinds {
		one := stats.NewLatencies()
		for _, c := range callers {
			if l, ok := c.took[kind]; ok {
				one.Merge(l.Histogram)
			}
		}
		all.Merge(one.Histogram)
		r.parts = append(r.parts, part{kind, result{Elapsed: r.Elapsed, Ops: one.TotalCount(), Latency: one.Summary()}})
	}
	for _, c := range slices.Concat(a.caches...) {
		c.mu.Lock()
		delivered.Merge(c.took.Histogram)
		c.mu.Unlock()
	}
	r.Ops, r.Latency = all.TotalCount(), all.Summary()
	r.parts = append(r.parts, part{"delivery", result{Elapsed: r.Elapsed, Ops: delivered.TotalCount(), Latency: delivered.Summary()}})
}
