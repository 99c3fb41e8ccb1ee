// Package harness starts whole clusters of real processes for tests: storage
// nodes and watch fan-outs, as users run them, on free ports of the loopback
// interface. It can also inject faults into them. Everything ends with the
// test.
package harness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// patience bounds every wait for a cluster.
const patience = waittest.Timeout

// statusWithin is how long a node may take to tell its status. One that is paused
// never does, and whoever asks all of them waits so long for it.
const statusWithin = 3 * time.Second

// secret is that of every cluster.
const secret = "a-secret-of-this-test-alone"

// Options of a cluster; the zero value gives three nodes and one fan-out.
type Options struct {
	Nodes, Fanouts int
	Joiners        int      // nodes after those: started by the test, they join the cluster
	Gateways       int      // of etcd's API, each on all nodes
	Inside         bool     // the first Gateways nodes speak it themselves instead
	NodeFlags      []string // added to every node's command line
	GatewayFlags   []string // and to every gateway's
	Doors          bool     // nodes let browsers and leaf nodes in
	NatsKV         bool     // nodes serve the KeyValue API of NATS clients
	OwnUsers       bool     // the test says who the users are, also where all other clusters have some
	programs       string   // the folder with them, today's if empty
}

// Cluster is a running cluster.
type Cluster struct {
	Nodes   []*Process // node-1, node-2, ...
	Fanouts []*Process
	URLs    []string // of the nodes' client buses, in their order
	// Websockets and Leafs are where nodes let others in, host:port in their order; see Options.Doors.
	Websockets, Leafs []string
	// Gateways speak etcd's API at Etcd, host:port in their order. They may
	// still be starting when Start returns. With Inside, they are nodes.
	Gateways []*Process
	Etcd     []string
	t        testing.TB

	mu        sync.Mutex
	operators map[*client.Client]*Process // with the node of each
}

// Start starts a cluster and waits until a quorum serves and, where there is a
// fan-out, until it publishes.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	defer setUp(t)()
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.programs == "" {
		o.programs = bin
	}
	if o.NatsKV {
		o.NodeFlags = append([]string{"--nats-kv"}, o.NodeFlags...)
	}
	dir, logs := t.TempDir(), logDir(t, "cluster")
	secretFile := filepath.Join(dir, "secret")
	must.WriteFile(t, secretFile, secret)
	nodes := make([]process.Node, o.Nodes+o.Joiners)
	for i := range nodes {
		name, ports := fmt.Sprintf("node-%d", i+1), FreePorts(t, 3)
		nodes[i] = process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: secretFile, PeerListen: ports[0], RouteListen: ports[1], Listen: ports[2]}
	}
	founders := nodes[:o.Nodes]
	login := ""
	if withUsers && !o.OwnUsers && o.programs == bin {
		login = "root:root@"
	}
	c := &Cluster{t: t, operators: map[*client.Client]*Process{}, Etcd: FreePorts(t, o.Gateways)}
	if o.Doors {
		doors := FreePorts(t, 2*o.Nodes)
		c.Websockets, c.Leafs = doors[:o.Nodes], doors[o.Nodes:]
	}
	for i, n := range nodes {
		args := n.Args(founders, founders)
		if o.Inside && i < o.Gateways {
			args = append(args, "--etcd-listen", c.Etcd[i])
		}
		if i >= o.Nodes {
			args = n.JoinArgs(c.URLs[:o.Nodes])
		} else if o.Doors {
			args = append(args, "--websocket-listen", c.Websockets[i], "--websocket-origins", "http://localhost", "--leaf-listen", c.Leafs[i])
		}
		c.URLs = append(c.URLs, "nats://"+login+n.Listen)
		c.Nodes = append(c.Nodes, newProcess(t, n.Name, filepath.Join(o.programs, "kvorum-node"), append(args, o.NodeFlags...), logs))
	}
	for i := range o.Fanouts {
		name := fmt.Sprintf("watch-%d", i+1)
		c.Fanouts = append(c.Fanouts, newProcess(t, name, filepath.Join(o.programs, "kvorum-watch"), process.FanoutArgs(name, founders), logs))
	}
	for i, address := range c.Etcd {
		if o.Inside {
			break
		}
		name := fmt.Sprintf("etcd-%d", i+1)
		args := []string{"--nats", strings.Join(c.URLs, ","), "--listen", address}
		c.Gateways = append(c.Gateways, newProcess(t, name, filepath.Join(o.programs, "kvorum-etcd"), append(args, o.GatewayFlags...), logs))
	}
	StartAll(slices.Concat(c.Nodes[:o.Nodes], c.Fanouts, c.Gateways))
	if o.Inside {
		c.Gateways = c.Nodes[:o.Gateways]
	}
	c.awaitReady(o.Fanouts > 0)
	switch o.programs {
	case bin:
		c.AwaitVersion(o.Nodes, roster.Version)
	case nextRelease():
		c.AwaitVersion(o.Nodes, roster.Unreleased)
	}
	if o.Nodes == 1 && o.Joiners > 0 { // a node that is alone in its --peers admits no member
		c.Nodes[0].Terminate()
		c.Nodes[0].Without("--peers")
		c.Nodes[0].Restart("--join", strings.Join(c.URLs[1:], ","), "--advertise", "127.0.0.1")
		c.awaitReady(o.Fanouts > 0)
	}
	if login != "" {
		c.EnableUsers()
	}
	return c
}

// withUsers has every cluster of today's programs enable users, and all clients log in as
// root: whatever a test is about must work like this as well.
var withUsers = os.Getenv("KVORUM_TEST_USERS") != ""

// awaitReady waits for a write to pass and for the fan-out to answer, through
// every node: one may have no route to the others yet.
func (c *Cluster) awaitReady(fanout bool) {
	c.t.Helper()
	ctx := waittest.Context(c.t)
	for i, p := range c.Nodes {
		if !p.Running() {
			continue
		}
		cl := c.ClientOf(i)
		if _, err := cl.Put(ctx, "/ready", nil); err != nil {
			c.t.Fatalf("the cluster takes no writes: %v", err)
		}
		if !fanout {
			continue
		}
		if _, err := cl.Sync(ctx, client.All()); err != nil {
			c.t.Fatalf("the fan-out does not answer: %v", err)
		}
	}
}

// AwaitVersion waits until the first nodes have applied a cluster version. A cluster stays at an
// older one if a node stops before that.
func (c *Cluster) AwaitVersion(nodes int, version uint64) {
	c.t.Helper()
	cl := c.Client()
	defer cl.Close()
	for i := range nodes {
		c.AwaitStatus("the cluster version", cl, i, func(s *kvpb.StatusResponse) bool { return s.ClusterVersion == version })
	}
}

// Client connects to all nodes.
func (c *Cluster) Client() *client.Client { return c.connect(strings.Join(c.URLs, ",")) }

// ClientOf connects to one node only.
func (c *Cluster) ClientOf(i int) *client.Client {
	return c.connect(c.URLs[i], client.GivenServersOnly())
}

// Operator connects to one node with the cluster's secret. With users, nobody else is let in
// while the node cannot know who they are.
func (c *Cluster) Operator(i int) *client.Client {
	c.t.Helper()
	cl := c.connect("nats://"+c.Nodes[i].Flag("--listen"), client.GivenServersOnly(), client.NATS(nats.Token(api.SecretToken("system", secret))))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.operators[cl] = c.Nodes[i]
	return cl
}

func (c *Cluster) connect(urls string, opts ...client.Option) *client.Client {
	c.t.Helper()
	return connect.Client(c.t, urls, opts...)
}

// Status asks a node for its status; nil where it does not answer.
func (c *Cluster) Status(ctx context.Context, cl *client.Client, i int) *kvpb.StatusResponse {
	ctx, cancel := context.WithTimeout(ctx, statusWithin)
	defer cancel()
	s, err := cl.StatusOf(ctx, c.Nodes[i].Name)
	if err != nil {
		return nil
	}
	return s
}

// AwaitStatus waits until a node tells a status that satisfies ok, and returns it.
func (c *Cluster) AwaitStatus(what string, cl *client.Client, i int, ok func(*kvpb.StatusResponse) bool) (s *kvpb.StatusResponse) {
	c.t.Helper()
	c.Until(what, func(ctx context.Context) bool {
		s = c.Status(ctx, cl, i)
		return s != nil && ok(s)
	})
	return s
}

// AwaitPut repeats a put until it is acknowledged.
func (c *Cluster) AwaitPut(what string, cl *client.Client, key string, value []byte) {
	c.t.Helper()
	c.Until(what, func(ctx context.Context) bool { return must.Err(cl.Put(ctx, key, value)) == nil })
}

// Leader is the place of the leader in Nodes, waiting for there to be one.
func (c *Cluster) Leader() int {
	c.t.Helper()
	cl := c.Client()
	var leader int
	c.Until("a leader", func(ctx context.Context) bool {
		for i, p := range c.Nodes {
			if p.Running() {
				if s := c.Status(ctx, cl, i); s != nil && s.Ready && s.Leader == p.Name {
					leader = i
					return true
				}
			}
		}
		return false
	})
	return leader
}

// Until waits for ok, as long as patience lasts.
func (c *Cluster) Until(what string, ok func(context.Context) bool) {
	c.t.Helper()
	ctx := waittest.Context(c.t)
	if !wait.Poll(ctx, 20*time.Millisecond, func() bool { return ok(ctx) }) {
		c.t.Fatalf("waited %v for %s", patience, what)
	}
}

// bin is where Main has put the services.
var bin string

// Main builds the services for all tests of a package and runs them; a package
// that starts clusters calls it from TestMain. With KVORUM_BIN set it takes
// them from there.
func Main(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "harness:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	if bin = os.Getenv("KVORUM_BIN"); bin != "" {
		return m.Run(), nil
	}
	if bin, err = os.MkdirTemp("", "kvorum-bin"); err != nil {
		return 1, err
	}
	defer os.RemoveAll(bin)
	root, err := repositoryRoot()
	if err != nil {
		return 1, err
	}
	out, err := Go("-C", root, "build", "-ldflags=-w", "-o", bin+"/",
		"github.com/kvorum/kvorum/services/node/cmd/kvorum-node",
		"github.com/kvorum/kvorum/services/watch/cmd/kvorum-watch",
		"github.com/kvorum/kvorum/services/etcd/cmd/kvorum-etcd",
		"github.com/kvorum/kvorum/services/console/cmd/kvorum-console",
		"github.com/kvorum/kvorum/tools/kvorum").CombinedOutput()
	if err != nil {
		return 1, fmt.Errorf("building the services: %w\n%s", err, out)
	}
	return m.Run(), nil
}

// Bin is the folder with the binaries.
func Bin() string { return bin }

// FreePorts are addresses of the loopback interface that are the test's until it
// ends, also while nobody listens there.
func FreePorts(t testing.TB, n int) (addresses []string) {
	t.Helper()
	for range n {
		address, reserved, err := svc.ReserveFree()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { reserved.Close() })
		addresses = append(addresses, address)
	}
	return addresses
}
