package drivers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/kvorum/kvorum/tools/bench/internal/latency"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// Etcd is three members, or as many as a row says, of stock etcd with its default settings, but for the
// quota of the store, which 10 million keys exceed.
type Etcd struct {
	Bin   string
	group procs.Group
	URLs  []string
	user  string // whom sessions log in as; see users.go
	nodes int    // 0 for three
	relay *latency.Relay
}

func (e *Etcd) Name() string          { return "etcd" }
func (e *Etcd) Servers() *procs.Group { return &e.group }
func (e *Etcd) Has(k Kind) bool       { return k != FanOut && k != Exporting && k != WithLeaves }
func (e *Etcd) Resize(n int)          { e.nodes = n }

func (e *Etcd) Start(ctx context.Context, dir string) error {
	e.group, e.URLs, e.user = procs.Group{}, nil, ""
	n := cmp.Or(e.nodes, 3)
	ports, err := procs.FreePorts(2 * n)
	if err != nil {
		return err
	}
	peers, err := e.relay.Front(ports[:n])
	if err != nil {
		return err
	}
	var members []string
	for i := range n {
		members = append(members, fmt.Sprintf("m%d=http://%s", i, peers[i]))
	}
	for i := range n {
		name := fmt.Sprintf("m%d", i)
		peer, url := "http://"+peers[i], "http://"+ports[n+i]
		args := e.command(dir, name, peer, url, members, "new")
		args[slices.Index(args, "--listen-peer-urls")+1] = "http://" + ports[i]
		p := e.group.Add(dir, name, args...)
		p.Metrics = url + "/metrics"
		e.relay.Locate(i, p.Pid)
		e.URLs = append(e.URLs, url)
	}
	if err := e.group.Start(); err != nil {
		return err
	}
	return e.Ready(ctx)
}

// command starts a member of a cluster that is new or existing.
func (e *Etcd) command(dir, name, peer, url string, members []string, state string) []string {
	return []string{filepath.Join(e.Bin, "etcd"), "--name", name, "--data-dir", filepath.Join(dir, name),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", url, "--advertise-client-urls", url,
		"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", state, "--log-level", "error", "--quota-backend-bytes", strconv.Itoa(32 << 30)}
}

// Ready waits for a linearizable read from each member.
func (e *Etcd) Ready(ctx context.Context) error { return etcdReady(ctx, e.URLs) }

func etcdReady(ctx context.Context, urls []string) error {
	// gRPC's pause between attempts to connect is a second at first.
	quick := grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1, MaxDelay: 10 * time.Millisecond}})
	return allReady(ctx, len(urls), func(ctx context.Context, i int) error {
		c, err := DialEtcd([]string{urls[i]}, quick)
		if err != nil {
			return err
		}
		defer c.Close()
		return answers(ctx, func(once context.Context) bool {
			_, err := c.Get(once, "/ready")
			return err == nil
		})
	})
}

func DialEtcd(urls []string, opts ...grpc.DialOption) (*clientv3.Client, error) {
	return clientv3.New(EtcdConfig(urls, opts...))
}

func EtcdConfig(urls []string, opts ...grpc.DialOption) clientv3.Config {
	return clientv3.Config{Endpoints: urls, DialTimeout: 10 * time.Second, Logger: zap.NewNop(), DialOptions: opts}
}

func (e *Etcd) Stop() { e.group.Kill() }

func (e *Etcd) Leader(ctx context.Context) (int, error) {
	for i, url := range e.URLs {
		c, err := DialEtcd([]string{url})
		if err != nil {
			return 0, err
		}
		once, cancel := context.WithTimeout(ctx, time.Second)
		s, err := c.Status(once, url)
		cancel()
		c.Close()
		if err == nil && s.Leader == s.Header.MemberId {
			return i, nil
		}
	}
	return 0, errors.New("etcd has no leader")
}

func (e *Etcd) Open(ctx context.Context, connections int, to Place) (Session, error) {
	urls, err := to.Of(ctx, e, e.URLs)
	if err != nil {
		return nil, err
	}
	if to == AroundLeader {
		return e.openAroundLeader(ctx, connections)
	}
	return openEtcd(urls, connections, to, e.user)
}

// openAroundLeader gives a follower's clients only its address, because clientv3 sends calls to all members that it
// knows. The leader's clients get all addresses, so that they can continue without it.
func (e *Etcd) openAroundLeader(ctx context.Context, connections int) (Session, error) {
	leader, err := e.Leader(ctx)
	if err != nil {
		return nil, err
	}
	s := &EtcdSession{}
	for i := range connections {
		known := Rotate(e.URLs, i)
		if i%len(known) != leader {
			known = known[:1]
		}
		c, err := DialEtcd(known)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.Clients = append(s.Clients, c)
	}
	return s, nil
}

func openEtcd(urls []string, connections int, to Place, user string) (Session, error) {
	s := &EtcdSession{}
	for i := range connections {
		// clientv3 has a connection to each server that it knows and sends requests
		// to all in turn: three times the connections, and a third more CPU.
		known := Rotate(urls, i)
		if to != Movable && to != Following {
			known = known[:1]
		}
		cfg := EtcdConfig(known)
		cfg.Username, cfg.Password = user, user
		if to == Following {
			cfg.AutoSyncInterval = etcdFollowEvery
		}
		c, err := clientv3.New(cfg)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.Clients = append(s.Clients, c)
	}
	return s, nil
}

type EtcdSession struct {
	Clients   []*clientv3.Client
	streams   []leaseStream // of each client
	revisions [ClientsMax]int64
}

func (s *EtcdSession) Of(n int) *clientv3.Client { return s.Clients[n%len(s.Clients)] }

func (s *EtcdSession) Do(ctx context.Context, k Kind, n int, key string, value []byte) error {
	c := s.Of(n)
	switch k {
	case Put:
		_, err := c.Put(ctx, key, string(value))
		return err
	case Get:
		return Found(1)(c.Get(ctx, key))
	case GetSerializable:
		return Found(1)(c.Get(ctx, key, clientv3.WithSerializable()))
	case CompareAndPut:
		res, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", s.revisions[n])).Then(clientv3.OpPut(key, string(value))).Commit()
		if err != nil {
			return err
		}
		if !res.Succeeded {
			return fmt.Errorf("compare-and-put of %s failed", key)
		}
		s.revisions[n] = res.Header.Revision
		return nil
	case Add:
		return addWithCompare(ctx, c, key)
	case RangeOf100:
		return Found(100)(c.Get(ctx, key, clientv3.WithRange(prefixEnd), clientv3.WithLimit(100)))
	case KeysOf3000:
		return Found(3000)(c.Get(ctx, key, clientv3.WithRange(prefixEnd), clientv3.WithLimit(3000), clientv3.WithKeysOnly()))
	case ListValues:
		return Found(ListedKeys)(c.Get(ctx, Prefix, clientv3.WithPrefix(), clientv3.WithLimit(kubernetesPageKeys)))
	case ListKeys:
		return Found(ListedKeys)(c.Get(ctx, Prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly()))
	case TxnOf4:
		_, err := c.Txn(ctx).Then(clientv3.OpPut(key, string(value)), clientv3.OpPut(key+"/a", string(value)), clientv3.OpGet(key), clientv3.OpGet(key+"/a")).Commit()
		return err
	case LeaseGrant:
		_, err := c.Grant(ctx, LeaseTTLSeconds)
		return err
	}
	return ErrUnsupported
}

// Found fails unless a read found so many keys.
func Found(keys int) func(*clientv3.GetResponse, error) error {
	return func(res *clientv3.GetResponse, err error) error {
		if err == nil && len(res.Kvs) != keys {
			err = fmt.Errorf("%d keys, not %d", len(res.Kvs), keys)
		}
		return err
	}
}

func (s *EtcdSession) PutAll(ctx context.Context, n int, keys []string, value []byte) error {
	var ops []clientv3.Op
	for _, key := range keys {
		ops = append(ops, clientv3.OpPut(key, string(value)))
	}
	_, err := s.Of(n).Txn(ctx).Then(ops...).Commit()
	return err
}

func (s *EtcdSession) Compact(ctx context.Context) error {
	last, err := s.Of(0).Put(ctx, compactionKey, "")
	if err == nil {
		_, err = s.Of(0).Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical())
	}
	return err
}

func (s *EtcdSession) Watch(ctx context.Context, n int, key string, event func(int64, []byte)) error {
	ch := s.Of(n).Watch(ctx, key, clientv3.WithCreatedNotify())
	if r := <-ch; r.Err() != nil {
		return r.Err()
	}
	go func() {
		for r := range ch {
			for _, e := range r.Events {
				event(e.Kv.ModRevision, e.Kv.Value)
			}
		}
	}()
	return nil
}

// leaseStream is one client's stream of renewals, and its leases.
type leaseStream struct {
	pb.Lease_LeaseKeepAliveClient
	ids []clientv3.LeaseID
}

func (s *EtcdSession) Leases(ctx context.Context, clients int) error {
	s.streams = make([]leaseStream, clients)
	return procs.InParallel(clients, func(n int) (err error) {
		stream := leaseStream{}
		for range LeasesPerClient {
			l, err := s.Of(n).Grant(ctx, LeaseTTLSeconds)
			if err != nil {
				return err
			}
			stream.ids = append(stream.ids, l.ID)
		}
		stream.Lease_LeaseKeepAliveClient, err = pb.NewLeaseClient(s.Of(n).ActiveConnection()).LeaseKeepAlive(ctx)
		s.streams[n] = stream
		return err
	})
}

// Keep sends all renewals before it reads the answers, as clientv3's own loop
// does when many are due.
func (s *EtcdSession) Keep(_ context.Context, n int) error {
	stream := s.streams[n]
	for _, id := range stream.ids {
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil {
			return err
		}
	}
	for range stream.ids {
		res, err := stream.Recv()
		if err != nil {
			return err
		}
		if res.TTL <= 0 {
			return fmt.Errorf("lease %x is over", res.ID)
		}
	}
	return nil
}

func (s *EtcdSession) Close() {
	for _, c := range s.Clients {
		c.Close()
	}
}
