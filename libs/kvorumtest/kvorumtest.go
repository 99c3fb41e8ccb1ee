// Package kvorumtest runs a real Kvorum cluster in the process of a test:
//
//	c := kvorumtest.Start(t)
//	_, err := c.Client().Put(t.Context(), "/db/primary", []byte("10.0.0.7"))
//
// The cluster has the code that production runs: nodes that sync to disk, the watch fan-out, the NATS KeyValue API and etcd's
// API. Each cluster has its own ports on 127.0.0.1 and its own temporary directory, so tests can run in parallel. A cluster stops
// when the test ends, and prints its log if the test has failed. The package does not change the garbage collector's settings,
// the signal handlers or the default logger.
//
// The functions and methods of this package fail the test on an error, so call them from the test's goroutine.
package kvorumtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/node"
	"github.com/kvorum/kvorum/services/watch"
)

// Cluster is a running cluster. Its nodes are numbered from 0.
type Cluster struct {
	t      testing.TB
	nodes  []*member
	fanout service
	users  []*client.AuthChange // empty: authentication stays disabled
	client *client.Client
}

// An Option changes what Start starts.
type Option func(*Cluster)

// Nodes sets the number of nodes: 1, which is the default, 3, 5 or 7.
func Nodes(n int) Option {
	return func(c *Cluster) {
		c.t.Helper()
		if n < 1 || n > roster.VotersMax || n%2 == 0 {
			c.t.Fatalf("kvorumtest: Nodes(%d): want 1, 3, 5 or 7", n)
		}
		c.nodes = make([]*member, n)
	}
}

// Start starts an empty cluster, and returns when all its APIs answer.
func Start(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, nodes: make([]*member, 1)}
	for _, opt := range opts {
		opt(c)
	}
	log, secret := newLog(t), rand.Text()
	var peers []node.Peer
	var routes []string
	for i := range c.nodes {
		m := newMember(t, fmt.Sprint("node-", i), secret, log)
		c.nodes[i], peers, routes = m, append(peers, node.Peer{Name: m.cfg.Name, Address: m.cfg.PeerListen}), append(routes, m.cfg.RouteListen)
	}
	t.Cleanup(c.stopAll)
	for _, m := range c.nodes {
		m.cfg.Peers, m.cfg.Routes = peers, routes
		m.start()
	}
	for i := range c.nodes {
		c.awaitNode(i)
	}
	c.startFanout(routes, secret, log) // after the nodes, because NATS retries a refused route connection only after a second
	if len(c.users) > 0 {
		c.enableUsers()
	}
	c.client = c.Connect(c.login())
	for i := range c.nodes {
		c.awaitFanout(i)
	}
	return c
}

func (c *Cluster) startFanout(routes []string, secret string, log *slog.Logger) {
	c.fanout.start(func(ctx context.Context) error {
		return watch.Run(ctx, watch.Config{
			Name: "watch", Routes: routes, RouteListen: "127.0.0.1:0", ClusterName: clusterToken, Secret: secret,
			WindowBytes: fanout.WindowBytes, Logger: log.With("service", "watch"),
		})
	})
}

// URL returns the NATS URLs of all nodes, separated by commas, for client.Connect and nats.Connect.
func (c *Cluster) URL() string {
	var urls []string
	for i := range c.nodes {
		urls = append(urls, c.NodeURL(i))
	}
	return strings.Join(urls, ",")
}

// NodeURL returns the NATS URL of one node.
func (c *Cluster) NodeURL(i int) string {
	c.t.Helper()
	return "nats://" + c.node(i).cfg.Listen
}

// EtcdEndpoints returns the address of etcd's API at each node, for clientv3.Config.
func (c *Cluster) EtcdEndpoints() (endpoints []string) {
	for _, m := range c.nodes {
		endpoints = append(endpoints, m.cfg.EtcdListen)
	}
	return endpoints
}

// Client returns the cluster's own client, which may do everything. Pass its Conn to jetstream.New for
// the KeyValue API.
func (c *Cluster) Client() *client.Client { return c.client }

// Connect returns another client, which is closed when the test ends.
func (c *Cluster) Connect(opts ...client.Option) *client.Client {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cl, err := client.Connect(ctx, c.URL(), opts...)
	if err != nil {
		c.t.Fatalf("kvorumtest: %v", err)
	}
	c.t.Cleanup(cl.Close)
	return cl
}

// As returns the option for Connect that logs in as a user.
func As(user, password string) client.Option { return client.NATS(nats.UserInfo(user, password)) }
