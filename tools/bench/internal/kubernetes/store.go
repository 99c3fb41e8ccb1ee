package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	nodeCount      = 3
	requestTimeout = 10 * time.Second
)

// store is three nodes with default settings. All connections have TLS with client certificates.
type store struct {
	urls     []string // of etcd's API
	profiled []string // where each of Kvorum's processes serves profiles
	client   *clientv3.Client
	leader   func() (int, error)
}

func nodeName(i int) string { return fmt.Sprint("node-", i+1) }

func (r *run) startStore() (*store, error) {
	s, start := &store{}, r.startKvorum
	if r.system == etcd {
		start = r.startEtcd
	}
	err := start(s)
	if err != nil {
		return nil, err
	}
	config := drivers.EtcdConfig(s.urls)
	config.TLS, config.Context = r.userTLS, r.ctx
	if s.client, err = clientv3.New(config); err != nil {
		return nil, err
	}
	return s, r.await("the store", func() error {
		_, _, err := s.countPods(r.ctx)
		return err
	})
}

func (s *store) countPods(ctx context.Context) (pods, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := s.client.Get(ctx, "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, 0, err
	}
	return resp.Count, resp.Header.Revision, nil
}

func (r *run) startEtcd(s *store) error {
	ports, err := procs.FreePorts(2 * nodeCount)
	if err != nil {
		return err
	}
	var members []string
	for i := range nodeCount {
		members = append(members, nodeName(i)+"=https://"+ports[i])
		s.urls = append(s.urls, "https://"+ports[nodeCount+i])
	}
	for i, url := range s.urls {
		name, peer := nodeName(i), "https://"+ports[i]
		err = errors.Join(err, r.start(&r.store, name, "etcd", "--name", name, "--data-dir", filepath.Join(r.dir, name), "--initial-cluster", strings.Join(members, ","),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", url, "--advertise-client-urls", url,
			"--cert-file", r.node.Cert, "--key-file", r.node.Key, "--trusted-ca-file", r.node.CA, "--client-cert-auth",
			"--peer-cert-file", r.node.Cert, "--peer-key-file", r.node.Key, "--peer-trusted-ca-file", r.node.CA, "--peer-client-cert-auth", "--log-level", "error"))
	}
	s.leader = func() (int, error) {
		for i, url := range s.urls {
			if status, err := s.client.Status(r.ctx, url); err != nil || status.Leader == status.Header.MemberId {
				return i, err
			}
		}
		return 0, errors.New("no member leads")
	}
	return err
}

func (r *run) startKvorum(s *store) error {
	var nodes []process.Node
	var names, natsURLs []string
	for i := range nodeCount {
		ports, err := procs.FreePorts(3)
		if err != nil {
			return err
		}
		name := nodeName(i)
		nodes = append(nodes, process.Node{Name: name, DataDir: filepath.Join(r.dir, name), SecretFile: r.secret, Listen: ports[0], PeerListen: ports[1], RouteListen: ports[2]})
		names, natsURLs = append(names, name), append(natsURLs, "tls://"+ports[0])
	}
	// start gives a process a port for profiles, and one for etcd's API if it has a flag for that.
	start := func(name, program, listenFlag string, args ...string) error {
		ports, err := procs.FreePorts(2)
		if err != nil {
			return err
		}
		if listenFlag != "" {
			args, s.urls = append(args, listenFlag, ports[0]), append(s.urls, "https://"+ports[0])
		}
		s.profiled = append(s.profiled, ports[1])
		return r.start(&r.store, name, program, append(args, "--pprof-listen", ports[1], "--ca-file", r.node.CA, "--client-cert-auth")...)
	}
	for _, n := range nodes {
		listenFlag := map[string]string{inside: "--etcd-listen"}[r.system]
		if err := start(n.Name, "kvorum-node", listenFlag, append(n.Args(nodes, nodes), "--cert-file", r.node.Cert, "--key-file", r.node.Key)...); err != nil {
			return err
		}
	}
	servers := strings.Join(natsURLs, ",")
	s.leader = func() (i int, err error) {
		err = r.withClient(servers, func(c *client.Client) error {
			status, err := c.Status(r.ctx)
			if err != nil {
				return err
			}
			if i = slices.Index(names, status.Leader); i < 0 {
				return errors.New("no node leads")
			}
			return nil
		})
		return i, err
	}
	if r.system == inside {
		return nil
	}
	// The rest is as in docs/install/kubernetes-on-kvorum.md.
	err := r.await("authentication", func() error {
		return r.withClient(servers, func(c *client.Client) error {
			_, err := c.ChangeUsers(r.ctx, client.AddUser(&client.Login{Name: drivers.RootUser, Password: r.token}), client.GrantRole(drivers.RootUser, drivers.RootUser),
				client.AddUser(&client.Login{Name: storeUser, Password: r.token}), client.GrantRole(storeUser, drivers.RootUser), client.EnableUsers())
			if api.KindOf(err) == api.KindUserExists { // an earlier attempt has made all changes, and lost its answer
				return nil
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	return start("gateway", "kvorum-etcd", "--listen", "--nats", servers, "--secret-file", r.secret, "--cert-file", r.gateway.Cert, "--key-file", r.gateway.Key,
		"--nats-ca-file", r.gateway.CA, "--nats-cert-file", r.gateway.Cert, "--nats-key-file", r.gateway.Key)
}

func (r *run) withClient(servers string, use func(*client.Client) error) error {
	c, err := client.Connect(r.ctx, servers, client.NATS(nats.Secure(r.userTLS.Clone())))
	if err != nil {
		return err
	}
	defer c.Close()
	return use(c)
}
