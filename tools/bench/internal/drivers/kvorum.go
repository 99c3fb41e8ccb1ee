package drivers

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

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/latency"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// Kvorum is three storage nodes, or as many as a row says, and a fan-out with a
// spare, as users run them. The nodes are the first of the group.
type Kvorum struct {
	Bin     string
	FanOuts int
	group   procs.Group
	URLs    []string
	// Profiled is where each process, by its name, serves profiles.
	Profiled map[string]string
	user     string // whom sessions log in as; see users.go
	nodes    int    // 0 for three
	inside   bool   // the nodes speak etcd's API themselves, at etcd
	etcd     []string
	Flags    []string // more of the nodes
	// leafPorts is where the nodes accept leaf nodes.
	leafPorts []string
	relay     *latency.Relay
	// fanOutPerZone places fan-out i in the zone of node i. Otherwise the fan-outs are far from all nodes.
	fanOutPerZone bool
}

func (k *Kvorum) Name() string          { return "kvorum" }
func (k *Kvorum) Servers() *procs.Group { return &k.group }
func (k *Kvorum) Has(w Kind) bool       { return w != AsKubernetes && w != Importing }
func (k *Kvorum) Resize(n int)          { k.nodes = n }

func (k *Kvorum) Start(ctx context.Context, dir string) error {
	k.group, k.URLs, k.Profiled, k.user = procs.Group{}, nil, map[string]string{}, ""
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("the-secret-of-this-run-alone"), 0o600); err != nil {
		return err
	}
	n := cmp.Or(k.nodes, 3)
	ports, err := procs.FreePorts(7*n + k.FanOuts)
	if err != nil {
		return err
	}
	clients, metrics, profiles := ports[2*n:3*n], ports[5*n:6*n], ports[6*n:]
	k.etcd, k.leafPorts = ports[3*n:4*n], ports[4*n:5*n]
	peers, err := k.relay.Front(ports[:n])
	if err != nil {
		return err
	}
	routes, err := k.relay.Front(ports[n : 2*n])
	if err != nil {
		return err
	}
	var nodes []process.Node // as the others reach them
	for i := range n {
		name := fmt.Sprintf("node-%d", i+1)
		nodes = append(nodes, process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: secret, PeerListen: peers[i], RouteListen: routes[i], Listen: clients[i]})
	}
	for i, node := range nodes {
		name := node.Name
		node.PeerListen, node.RouteListen = ports[i], ports[n+i]
		args := slices.Concat([]string{filepath.Join(k.Bin, "kvorum-node")}, node.Args(nodes, nodes), []string{"--leaf-listen", k.leafPorts[i], "--pprof-listen", profiles[i], "--metrics-listen", metrics[i]})
		if k.relay != nil {
			// With a host that is not loopback, a node advertises none of its loopback listeners, which would bypass the relay.
			args = append(args, "--advertise", "relayed.invalid")
		}
		if k.inside {
			args = append(args, "--etcd-listen", k.etcd[i])
		}
		p := k.group.Add(dir, name, append(args, k.Flags...)...)
		p.Metrics = "http://" + metrics[i] + "/metrics"
		k.relay.Locate(i, p.Pid)
		k.Profiled[name] = profiles[i]
		k.URLs = append(k.URLs, "nats://"+clients[i])
	}
	for i := range k.FanOuts {
		name := fmt.Sprintf("watch-%d", i+1)
		p := k.group.Add(dir, name, append([]string{filepath.Join(k.Bin, "kvorum-watch"), "--pprof-listen", profiles[n+i]}, process.FanoutArgs(name, nodes)...)...)
		p.Stateless = true
		if k.fanOutPerZone {
			k.relay.Locate(i, p.Pid)
		}
		k.Profiled[name] = profiles[n+i]
	}
	if err := k.group.Start(); err != nil {
		return err
	}
	if err := k.Ready(ctx); err != nil || k.FanOuts == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	return reachFanOut(ctx, strings.Join(k.URLs, ","))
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

// Ready waits until each node answers a linearizable read and reports that it is ready.
func (k *Kvorum) Ready(ctx context.Context) error {
	return allReady(ctx, len(k.URLs), func(ctx context.Context, i int) error {
		c, err := client.Connect(ctx, k.URLs[i])
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := c.Get(ctx, "/ready"); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return answers(ctx, func(once context.Context) bool {
			status, err := c.StatusOf(once, k.group.Procs[i].Name)
			return err == nil && status.Ready
		})
	})
}

func (k *Kvorum) Stop() { k.group.Kill() }

func (k *Kvorum) Leader(ctx context.Context) (int, error) {
	c, err := client.Connect(ctx, strings.Join(k.URLs, ","), k.login())
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for i := 0; ctx.Err() == nil && i < 100; i++ {
		if s, err := c.Status(ctx); err == nil && s.Leader != "" {
			return slices.IndexFunc(k.group.Procs, func(p *procs.Proc) bool { return p.Name == s.Leader }), nil
		}
		wait.Sleep(ctx, 50*time.Millisecond)
	}
	return 0, errors.New("kvorum has no leader")
}

func (k *Kvorum) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, k, k.URLs)
	if err != nil {
		return nil, err
	}
	s := &KvorumSession{}
	for i := range connections {
		// Each begins at another node and knows the others.
		c, err := client.Connect(ctx, strings.Join(Rotate(urls, i), ","), client.NATS(DontRandomize), k.login())
		if err != nil {
			s.Close()
			return nil, err
		}
		s.Clients = append(s.Clients, c)
	}
	return s, nil
}

type KvorumSession struct {
	Clients   []*client.Client
	ids       [][]int64         // leases of each client
	revisions [ClientsMax]int64 // of each client's last compare-and-put
}

func (s *KvorumSession) Of(n int) *client.Client { return s.Clients[n%len(s.Clients)] }

func (s *KvorumSession) Do(ctx context.Context, k Kind, n int, key string, value []byte) error {
	c := s.Of(n)
	switch k {
	case Put:
		_, err := c.Put(ctx, key, value)
		return err
	case Add:
		_, err := c.Add(ctx, key, 1)
		return err
	case Get:
		_, err := c.Get(ctx, key)
		return err
	case GetSerializable:
		_, err := c.Get(ctx, key, client.Serializable())
		return err
	case CompareAndPut:
		res, err := c.Put(ctx, key, value, client.IfRevision(s.revisions[n]))
		if err != nil {
			return err
		}
		s.revisions[n] = res.Revision
		return nil
	case RangeOf100:
		return readRange(ctx, c, key, 100)
	case KeysOf3000:
		return readRange(ctx, c, key, 3000, client.KeysOnly())
	case ListValues:
		return readRange(ctx, c, Prefix, ListedKeys)
	case ListKeys:
		return readRange(ctx, c, Prefix, ListedKeys, client.KeysOnly())
	case TxnOf4:
		_, err := c.Txn().Then(client.Put(key, value), client.Put(key+"/a", value), client.Get(key), client.Get(key+"/a")).Commit(ctx)
		return err
	case LeaseGrant:
		_, err := c.GrantLease(ctx, LeaseTTLSeconds*time.Second)
		return err
	}
	return ErrUnsupported
}

// readRange fails unless it finds so many keys, beginning with first.
func readRange(ctx context.Context, c *client.Client, first string, keys int, options ...client.ReadOption) error {
	res, err := c.Range(ctx, client.Interval(first, prefixEnd), append(options, client.Limit(int64(keys)))...)
	if err == nil && len(res.KVs) != keys {
		err = fmt.Errorf("%d keys from %s on, not %d", len(res.KVs), first, keys)
	}
	return err
}

func (s *KvorumSession) PutAll(ctx context.Context, n int, keys []string, value []byte) error {
	txn := s.Of(n).Txn()
	for _, key := range keys {
		txn.Then(client.Put(key, value))
	}
	_, err := txn.Commit(ctx)
	return err
}

func (s *KvorumSession) Compact(ctx context.Context) error {
	last, err := s.Of(0).Put(ctx, compactionKey, nil)
	if err == nil {
		_, err = s.Of(0).Compact(ctx, last.Revision, true)
	}
	return err
}

func (s *KvorumSession) Watch(ctx context.Context, n int, key string, event func(int64, []byte)) error {
	w, err := s.Of(n).Watch(ctx, client.Key(key))
	if err != nil {
		return err
	}
	go func() {
		for r, err := range w.Revisions() {
			if err != nil {
				return // ctx has ended, or the row will count the missing events as lost
			}
			for _, e := range r.Events {
				event(e.KV.ModRevision, e.KV.Value)
			}
		}
	}()
	return nil
}

func (s *KvorumSession) Leases(ctx context.Context, clients int) error {
	s.ids = make([][]int64, clients)
	return procs.InParallel(clients, func(n int) error {
		for range LeasesPerClient {
			l, err := s.Of(n).GrantLease(ctx, LeaseTTLSeconds*time.Second)
			if err != nil {
				return err
			}
			s.ids[n] = append(s.ids[n], l.ID)
		}
		return nil
	})
}

func (s *KvorumSession) Keep(ctx context.Context, n int) error {
	leases, err := s.Of(n).KeepAlive(ctx, s.ids[n]...)
	for _, l := range leases {
		err = cmp.Or(err, l.Err)
	}
	return err
}

func (s *KvorumSession) Close() {
	for _, c := range s.Clients {
		c.Close()
	}
}
