package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/client"
)

// kvorum is three storage nodes, or as many as a row says, and a fan-out with a
// spare, as users run them. The nodes are the first of the group.
type kvorum struct {
	bin     string
	fanOuts int
	group   group
	urls    []string
	// profiled is where each process, by its name, serves profiles.
	profiled map[string]string
	user     string // whom sessions log in as; see users.go
	nodes    int    // 0 for three
	inside   bool   // the nodes speak etcd's API themselves, at etcd
	etcd     []string
	flags    []string // more of the nodes
	// leafPorts is where the nodes accept leaf nodes.
	leafPorts []string
	relay     *relay
}

func (k *kvorum) name() string    { return "kvorum" }
func (k *kvorum) servers() *group { return &k.group }
func (k *kvorum) has(w kind) bool { return w != asKubernetes && w != importing }
func (k *kvorum) resize(n int)    { k.nodes = n }

func (k *kvorum) start(ctx context.Context, dir string) error {
	k.group, k.urls, k.profiled, k.user = group{}, nil, map[string]string{}, ""
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("the-secret-of-this-run-alone"), 0o600); err != nil {
		return err
	}
	n := cmp.Or(k.nodes, 3)
	ports, err := freePorts(6*n + k.fanOuts)
	if err != nil {
		return err
	}
	clients, profiles := ports[2*n:3*n], ports[5*n:]
	k.etcd, k.leafPorts = ports[3*n:4*n], ports[4*n:5*n]
	fronts, err := k.relay.front(ports[:2*n])
	if err != nil {
		return err
	}
	var nodes []process.Node // as the others reach them
	for i := range n {
		name := fmt.Sprintf("node-%d", i+1)
		nodes = append(nodes, process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: secret, PeerListen: fronts[i], RouteListen: fronts[n+i], Listen: clients[i]})
	}
	for i, node := range nodes {
		name := node.Name
		node.PeerListen, node.RouteListen = ports[i], ports[n+i]
		args := slices.Concat([]string{filepath.Join(k.bin, "kvorum-node")}, node.Args(nodes, nodes), []string{"--leaf-listen", k.leafPorts[i], "--pprof-listen", profiles[i]})
		if k.relay != nil {
			// With a host that is not loopback, a node advertises none of its loopback listeners, which would bypass the relay.
			args = append(args, "--advertise", "relayed.invalid")
		}
		if k.inside {
			args = append(args, "--etcd-listen", k.etcd[i])
		}
		k.group.add(dir, name, append(args, k.flags...)...)
		k.profiled[name] = profiles[i]
		k.urls = append(k.urls, "nats://"+clients[i])
	}
	for i := range k.fanOuts {
		name := fmt.Sprintf("watch-%d", i+1)
		p := k.group.add(dir, name, append([]string{filepath.Join(k.bin, "kvorum-watch"), "--pprof-listen", profiles[n+i]}, process.FanoutArgs(name, nodes)...)...)
		p.stateless = true
		k.profiled[name] = profiles[n+i]
	}
	if err := k.group.start(); err != nil {
		return err
	}
	if err := k.ready(ctx); err != nil || k.fanOuts == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return reachFanOut(ctx, strings.Join(k.urls, ","))
}

// reachFanOut waits until the fan-out answers.
func reachFanOut(ctx context.Context, urls string, opts ...client.Option) error {
	c, err := client.Connect(ctx, urls, opts...)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Sync(ctx, client.All())
	return err
}

// ready: a linearizable read through each node, and each says of itself that it
// serves.
func (k *kvorum) ready(ctx context.Context) error {
	return allReady(ctx, len(k.urls), func(ctx context.Context, i int) error {
		c, err := client.Connect(ctx, k.urls[i])
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := c.Get(ctx, "/ready"); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return answers(ctx, func(once context.Context) bool {
			status, err := c.StatusOf(once, k.group.procs[i].name)
			return err == nil && status.Ready
		})
	})
}

func (k *kvorum) stop() { k.group.kill() }

func (k *kvorum) leader(ctx context.Context) (int, error) {
	c, err := client.Connect(ctx, strings.Join(k.urls, ","), k.login())
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for i := 0; ctx.Err() == nil && i < 100; i++ {
		if s, err := c.Status(ctx); err == nil && s.Leader != "" {
			return slices.IndexFunc(k.group.procs, func(p *proc) bool { return p.name == s.Leader }), nil
		}
		wait.Sleep(ctx, 50*time.Millisecond)
	}
	return 0, errors.New("kvorum has no leader")
}

func (k *kvorum) open(ctx context.Context, connections int, to place) (session, error) {
	urls, err := to.of(ctx, k, k.urls)
	if err != nil {
		return nil, err
	}
	s := &kvorumSession{}
	for i := range connections {
		// Each begins at another node and knows the others.
		c, err := client.Connect(ctx, strings.Join(from(urls, i), ","), client.NATS(dontRandomize), k.login())
		if err != nil {
			s.close()
			return nil, err
		}
		s.clients = append(s.clients, c)
	}
	return s, nil
}

type kvorumSession struct {
	clients   []*client.Client
	ids       [][]int64         // leases of each client
	revisions [clientsMax]int64 // of each client's last compare-and-put
}

func (s *kvorumSession) of(n int) *client.Client { return s.clients[n%len(s.clients)] }

func (s *kvorumSession) do(ctx context.Context, k kind, n int, key string, value []byte) error {
	c := s.of(n)
	switch k {
	case put:
		_, err := c.Put(ctx, key, value)
		return err
	case get:
		_, err := c.Get(ctx, key)
		return err
	case getSerializable:
		_, err := c.Get(ctx, key, client.Serializable())
		return err
	case compareAndPut:
		res, err := c.Put(ctx, key, value, client.IfRevision(s.revisions[n]))
		if err != nil {
			return err
		}
		s.revisions[n] = res.Revision
		return nil
	case rangeOf100:
		res, err := c.Range(ctx, client.Interval(key, prefixEnd), client.Limit(100))
		if err == nil && len(res.KVs) != 100 {
			err = fmt.Errorf("%d keys from %s on, not 100", len(res.KVs), key)
		}
		return err
	case txnOf4:
		_, err := c.Txn().Then(client.Put(key, value), client.Put(key+"/a", value), client.Get(key), client.Get(key+"/a")).Commit(ctx)
		return err
	case leaseGrant:
		_, err := c.GrantLease(ctx, leaseTTLSeconds*time.Second)
		return err
	}
	return errUnsupported
}

func (s *kvorumSession) putAll(ctx context.Context, n int, keys []string, value []byte) error {
	txn := s.of(n).Txn()
	for _, key := range keys {
		txn.Then(client.Put(key, value))
	}
	_, err := txn.Commit(ctx)
	return err
}

func (s *kvorumSession) compact(ctx context.Context) error {
	last, err := s.of(0).Put(ctx, compactionKey, nil)
	if err == nil {
		_, err = s.of(0).Compact(ctx, last.Revision, true)
	}
	return err
}

func (s *kvorumSession) watch(ctx context.Context, n int, key string, event func(int64, []byte)) error {
	w, err := s.of(n).Watch(ctx, client.Key(key))
	if err != nil {
		return err
	}
	go func() {
		for r := range w.Revisions() { // to the end of ctx
			for _, e := range r.Events {
				event(e.KV.ModRevision, e.KV.Value)
			}
		}
	}()
	return nil
}

func (s *kvorumSession) leases(ctx context.Context, clients int) error {
	s.ids = make([][]int64, clients)
	return inParallel(clients, func(n int) error {
		for range leasesPerClient {
			l, err := s.of(n).GrantLease(ctx, leaseTTLSeconds*time.Second)
			if err != nil {
				return err
			}
			s.ids[n] = append(s.ids[n], l.ID)
		}
		return nil
	})
}

func (s *kvorumSession) keep(ctx context.Context, n int) error {
	leases, err := s.of(n).KeepAlive(ctx, s.ids[n]...)
	for _, l := range leases {
		err = cmp.Or(err, l.Err)
	}
	return err
}

func (s *kvorumSession) close() {
	for _, c := range s.clients {
		c.Close()
	}
}
