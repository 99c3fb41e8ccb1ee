//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/client"
)

// How many members there are.
const (
	nodesCount    = 3
	fanoutsCount  = 2
	gatewaysCount = 2 // beside the one in each node
)

const clusterSecret = "a-secret-of-the-torture-alone"

// Flags of every node: no compaction but that of the clients, which keep what
// the judgement needs; little log, so that a node that was away needs a
// snapshot; and an alarm for small disks.
var nodeFlags = []string{"--auto-compaction-retention", "0", "--log-retain-bytes", "1048576", "--min-free-bytes", "67108864", "--nats-kv"}

// restartAfter is when a member that ended by itself is started again, as a
// container engine or an init system would.
const restartAfter = time.Second

// cluster is the members and what breaks them.
type cluster struct {
	dir      string
	bin      string
	secret   string // file
	env      []string
	places   []*place
	fanouts  []member
	gateways []member         // those that are processes of their own
	backup   *child           // continuous
	etcd     []string         // their addresses
	hub      *hub             // nil if clients connect to the nodes
	net      *network.Network // nil on the loopback interface
	stack    *stack           // nil but where the members are containers
	reserved []io.Closer      // its ports on the loopback interface
	admin    *client.Client
	login    []nats.Option // of all clients but the guest; nil while users do not count
	token    string        // the same for etcd's API

	bucket        *s3test.Server // has bucketURL
	bucketBackup  *child         // a second backup, in bucket; nil in the soak test
	backupMetrics string         // the address of its metrics
	backupURL     string         // empty: the backup is in backupDir
	identities    []string       // files with its private keys
	fail          func(format string, args ...any)
	say           func(format string, args ...any)

	dead atomic.Bool // the run has failed

	mu      sync.Mutex
	nodes   []*node        // those that belong to the cluster: present
	named   int            // how many nodes there have been
	excused map[string]int // members that may end by themselves now
	exits   []string       // what did
	digests []check.Digest // of this phase, as nodes told them
}

// node is a storage node.
type node struct {
	member
	*place
	power sync.Mutex // taken while it has none
	// emptiedAt is, while the node is being rebuilt, a revision from before it lost its disk.
	emptiedAt atomic.Int64
}

// emptyCluster has no members yet.
func emptyCluster(dir, bin string) (*cluster, error) {
	c := &cluster{dir: dir, bin: bin, secret: filepath.Join(dir, "secret"), excused: map[string]int{}}
	return c, os.WriteFile(c.secret, []byte(clusterSecret), 0o600)
}

// newCluster makes the members in a folder, without starting them.
func newCluster(dir, bin string, nw *network.Network, withHub bool, newDisk func(dir string) (disk, error), env ...string) (*cluster, error) {
	c, err := emptyCluster(dir, bin)
	if err != nil {
		return nil, err
	}
	c.env, c.net = env, nw
	if err := c.makePlaces(newDisk); err != nil {
		return nil, err
	}
	founders := c.places[:nodesCount]
	if withHub {
		if err := c.addHub(); err != nil {
			return nil, err
		}
	}
	var settings []process.Node
	for _, p := range founders {
		settings = append(settings, c.nextNode(p))
	}
	for i, p := range founders {
		c.enter(c.newNode(p, settings[i].Name, settings[i].Args(settings, settings)))
	}
	for i := range fanoutsCount {
		name := fmt.Sprintf("watch-%d", i+1)
		args := process.FanoutArgs(name, settings)
		var h *network.Host
		if c.net != nil {
			var err error
			if h, err = c.net.Add(name); err != nil {
				return nil, err
			}
			args = append(args, "--route-listen", net.JoinHostPort(h.Address, routePort))
		}
		c.fanouts = append(c.fanouts, c.process(name, "kvorum-watch", h, args))
	}
	return c, c.addGateways(strings.Join(of(founders, (*place).url), ","))
}

// nextNode returns the settings of a node at a place, under a name that none had.
func (c *cluster) nextNode(p *place) process.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.named++
	return process.Node{Name: fmt.Sprintf("node-%d", c.named), DataDir: p.dataDir(), SecretFile: c.secret, Listen: p.client, PeerListen: p.peer, RouteListen: p.route}
}

// newNode makes a node that is at a place.
func (c *cluster) newNode(p *place, name string, args []string) *node {
	if c.hub != nil {
		args = append(args, "--leaf-listen", p.leaf)
	}
	return &node{place: p, member: c.process(name, "kvorum-node", p.host, slices.Concat(args, []string{"--etcd-listen", p.etcd}, nodeFlags))}
}

// freeAddress is one of the loopback interface that stays the cluster's.
func (c *cluster) freeAddress() (string, error) {
	address, reserved, err := svc.ReserveFree()
	c.reserved = append(c.reserved, reserved)
	return address, err
}

// present are the nodes that belong to the cluster.
func (c *cluster) present() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// enter counts a node among them from now on, leave no more.
func (c *cluster) enter(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
}

func (c *cluster) leave(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = slices.DeleteFunc(c.nodes, func(o *node) bool { return o == n })
}

func (c *cluster) process(name, program string, h *network.Host, args []string) *child {
	start := (*exec.Cmd).Start
	if h != nil {
		start = func(cmd *exec.Cmd) error { return c.net.Inside(h, cmd.Start) }
	}
	p := newChild(name, filepath.Join(c.dir, name+".log"), start, c.ended)
	p.Path, p.Args, p.env = filepath.Join(c.bin, program), args, c.env
	return p
}

// members are all processes.
func (c *cluster) members() []member {
	var all []member
	for _, n := range c.present() {
		all = append(all, n.member)
	}
	if c.hub != nil {
		all = append(all, c.hub.servers...)
	}
	return slices.Concat(all, c.gateways, c.fanouts)
}

// start starts all members and connects the torture's own client.
func (c *cluster) start(ctx context.Context) error {
	for _, p := range c.members() {
		if err := p.Start(); err != nil {
			return err
		}
	}
	patient, cancel := context.WithTimeout(ctx, healPatience) // on a busy machine, nodes take long to listen
	defer cancel()
	var err error
	if c.admin, err = c.connect(patient, c.urls(), client.Timeout(5*time.Second)); err != nil {
		return err
	}
	return c.healthy(ctx)
}

// connect makes a connection as whoever the clients are.
func (c *cluster) connect(ctx context.Context, urls string, opts ...client.Option) (*client.Client, error) {
	return client.Connect(ctx, urls, append(opts, client.NATS(c.login...))...)
}

// urls is all nodes' client buses.
func (c *cluster) urls() string {
	var urls []string
	for _, n := range c.present() {
		urls = append(urls, n.url())
	}
	return strings.Join(urls, ",")
}

// excuse lets a node end by itself until the returned function is called: its
// disk is being broken.
func (c *cluster) excuse(m member) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.excused[m.Name()]++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.excused[m.Name()]--
	}
}

// ended takes note of a member that ended by itself, and starts it again. Only
// one whose disk was broken may.
func (c *cluster) ended(p *child, how string) {
	c.mu.Lock()
	excused := c.excused[p.name] > 0
	c.exits = append(c.exits, fmt.Sprintf("%s (%s): %s", p.name, how, tail(p)))
	c.mu.Unlock()
	if !excused {
		c.fail("%s ended by itself (%s): %s", p.name, how, crashReport(p))
		return
	}
	c.say("  %s ended (%s): %.200s", p.name, how, tail(p))
	time.AfterFunc(restartAfter, func() {
		if p.down() {
			if err := p.Start(); err != nil {
				c.fail("%v", err)
			}
		}
	})
}

// alive is false once the run has failed: nobody need wait for anything then.
func (c *cluster) alive() bool { return !c.dead.Load() }

// close kills all members and takes their disks away.
func (c *cluster) close() {
	for _, p := range c.places {
		p.disk.release()
	}
	for _, p := range c.members() {
		p.Kill()
	}
	c.backup.Kill()
	if c.bucketBackup != nil {
		c.bucketBackup.Kill()
	}
	if c.bucket != nil {
		c.bucket.Close()
	}
	if c.admin != nil {
		c.admin.Close()
	}
	for _, p := range c.places {
		p.disk.close()
	}
	if c.stack != nil {
		keep := ""
		if !c.alive() {
			keep = c.dir
		}
		if err := c.stack.close(keep); err != nil {
			c.say("the stack is not gone: %v", err)
		}
	}
}
