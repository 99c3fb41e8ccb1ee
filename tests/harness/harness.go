// Package harness starts whole clusters of real processes for tests: storage
// nodes and watch fan-outs, as users run them, on free ports of the loopback
// interface. It can also inject faults into them. Everything ends with the
// test.
package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/svc"
)

// patience bounds every wait for a cluster. It ends tests of clusters that never get
// there, and none because the machine is busy.
const patience = 3 * time.Minute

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
}

// Process is a member of a cluster, which may be down.
type Process struct {
	Name string
	t    testing.TB
	path string
	args []string
	log  string
	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts a cluster and waits until a quorum serves and, where there is a
// fan-out, until it publishes.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.programs == "" {
		o.programs = bin
	}
	if o.NatsKV {
		o.NodeFlags = append([]string{"--nats-kv"}, o.NodeFlags...)
	}
	dir := t.TempDir()
	secretFile := filepath.Join(dir, "secret")
	if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	ports := freePorts(t, 3*(o.Nodes+o.Joiners))
	var peers, routes []string
	for i := range o.Nodes {
		peers = append(peers, fmt.Sprintf("node-%d=%s", i+1, ports[3*i]))
		routes = append(routes, ports[3*i+1])
	}
	login := ""
	if withUsers && !o.OwnUsers && o.programs == bin {
		login = "root:root@"
	}
	c := &Cluster{t: t, Etcd: freePorts(t, o.Gateways)}
	if o.Doors {
		doors := freePorts(t, 2*o.Nodes)
		c.Websockets, c.Leafs = doors[:o.Nodes], doors[o.Nodes:]
	}
	for i := range o.Nodes {
		name := fmt.Sprintf("node-%d", i+1)
		others := append(append([]string{}, routes[:i]...), routes[i+1:]...)
		args := []string{
			"--name", name, "--peers", strings.Join(peers, ","), "--peer-listen", ports[3*i],
			"--route-listen", routes[i], "--routes", strings.Join(others, ","), "--listen", ports[3*i+2],
			"--data-dir", filepath.Join(dir, name), "--secret-file", secretFile,
		}
		if o.Inside && i < o.Gateways {
			args = append(args, "--etcd-listen", c.Etcd[i])
		}
		if o.Doors {
			args = append(args, "--websocket-listen", c.Websockets[i], "--leaf-listen", c.Leafs[i])
		}
		c.URLs = append(c.URLs, "nats://"+login+ports[3*i+2])
		c.Nodes = append(c.Nodes, newProcess(t, name, filepath.Join(o.programs, "kvorum-node"), append(args, o.NodeFlags...), dir))
	}
	founders := slices.Clone(c.Nodes)
	for i := o.Nodes; i < o.Nodes+o.Joiners; i++ {
		name := fmt.Sprintf("node-%d", i+1)
		args := []string{
			"--name", name, "--join", strings.Join(c.URLs[:o.Nodes], ","), "--peer-listen", ports[3*i], "--route-listen", ports[3*i+1],
			"--listen", ports[3*i+2], "--data-dir", filepath.Join(dir, name), "--secret-file", secretFile,
		}
		c.URLs = append(c.URLs, "nats://"+login+ports[3*i+2])
		c.Nodes = append(c.Nodes, newProcess(t, name, filepath.Join(o.programs, "kvorum-node"), append(args, o.NodeFlags...), dir))
	}
	for i := range o.Fanouts {
		name := fmt.Sprintf("watch-%d", i+1)
		args := []string{"--name", name, "--routes", strings.Join(routes, ","), "--secret-file", secretFile}
		c.Fanouts = append(c.Fanouts, newProcess(t, name, filepath.Join(o.programs, "kvorum-watch"), args, dir))
	}
	for i, address := range c.Etcd {
		if o.Inside {
			break
		}
		name := fmt.Sprintf("etcd-%d", i+1)
		args := []string{"--nats", strings.Join(c.URLs, ","), "--listen", address}
		c.Gateways = append(c.Gateways, newProcess(t, name, filepath.Join(o.programs, "kvorum-etcd"), append(args, o.GatewayFlags...), dir))
	}
	for _, p := range slices.Concat(founders, c.Fanouts, c.Gateways) {
		p.Start()
	}
	if o.Inside {
		c.Gateways = c.Nodes[:o.Gateways]
	}
	c.awaitReady(o.Fanouts > 0)
	if o.programs == bin {
		c.AwaitVersion(o.Nodes, roster.Version)
	}
	if login != "" {
		c.enableUsers()
	}
	return c
}

// withUsers has every cluster of today's programs enable users, and all clients log in as
// root: whatever a test is about must work like this as well.
var withUsers = os.Getenv("KVORUM_TEST_USERS") != ""

func (c *Cluster) enableUsers() {
	c.t.Helper()
	cl := c.Client()
	c.Until("users", func(ctx context.Context) bool { // the reply may be lost
		_, err := cl.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "root", Password: "root"}), client.GrantRole("root", "root"), client.EnableUsers())
		return err == nil || api.KindOf(err) == api.KindUserExists
	})
}

func newProcess(t testing.TB, name, path string, args []string, dir string) *Process {
	p := &Process{Name: name, t: t, path: path, args: args, log: filepath.Join(dir, name+".log")}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			p.printLog()
		}
	})
	return p
}

// awaitReady waits for a write to pass and for the fan-out to answer, through
// every node: one may have no route to the others yet.
func (c *Cluster) awaitReady(fanout bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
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
		c.Until("the cluster version", func(ctx context.Context) bool {
			return c.Status(ctx, cl, i).GetClusterVersion() == version
		})
	}
}

// AwaitLogin waits until a client with root's rights has reconnected after authentication was
// enabled. Its connection stays anonymous for a moment.
func (c *Cluster) AwaitLogin(cl *client.Client) {
	c.t.Helper()
	c.Until("the client to log in", func(ctx context.Context) bool {
		_, err := cl.Users(ctx)
		return err == nil
	})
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
	return c.connect("nats://"+c.Nodes[i].Flag("--listen"), client.GivenServersOnly(), client.NATS(nats.Token(api.SecretToken("system", secret))))
}

func (c *Cluster) connect(urls string, opts ...client.Option) *client.Client {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cl, err := client.Connect(ctx, urls, opts...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	return cl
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
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !ok(ctx) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			c.t.Fatalf("waited %v for %s", patience, what)
		}
	}
}

// Running reports whether the process was started and has not ended.
func (p *Process) Running() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Start starts the process, again if it was ended before.
func (p *Process) Start() {
	p.t.Helper()
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	cmd := exec.Command(p.path, p.args...)
	cmd.Stdout, cmd.Stderr = log, log
	KillWithParent(cmd)
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		_ = cmd.Wait() // how it ended is the test's to judge
		log.Close()
		close(done)
	}()
}

// Kill ends the process as kill -9 does, and waits for that.
func (p *Process) Kill() {
	if p.Running() {
		_ = p.cmd.Process.Kill() // it may have ended by itself
		<-p.done
	}
}

// Signal sends a signal. After a SIGSTOP the process does nothing any more.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatalf("%s: %v", p.Name, err)
	}
	for s == syscall.SIGSTOP && !p.stopped() { // its threads stop one after the other
		time.Sleep(time.Millisecond)
	}
}

func (p *Process) stopped() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))
	return !slices.ContainsFunc(threads, func(path string) bool {
		stat, err := os.ReadFile(path)
		_, state, _ := strings.Cut(string(stat), ") ")
		return err == nil && !strings.HasPrefix(state, "T")
	})
}

// Wait waits for the process to end and returns its exit code.
func (p *Process) Wait() int {
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// Log is what the process has printed.
func (p *Process) Log() string {
	b, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(b)
}

func (p *Process) printLog() {
	lines := strings.Split(strings.TrimSpace(p.Log()), "\n")
	p.t.Logf("%s, last lines of its log:\n%s", p.Name, strings.Join(lines[max(0, len(lines)-25):], "\n"))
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
	out, err := exec.Command("go", "build", "-o", bin+"/",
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
func FreePorts(t testing.TB, n int) []string { return freePorts(t, n) }

func freePorts(t testing.TB, n int) (addresses []string) {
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

// Args is the process's command line without the program.
func (p *Process) Args() []string { return append([]string{}, p.args...) }

// ResidentBytes is the memory that the running process occupies.
func (p *Process) ResidentBytes() int64 {
	p.t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.cmd.Process.Pid))
	if err != nil {
		p.t.Fatal(err)
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(b), &size, &resident); err != nil {
		p.t.Fatal(err)
	}
	return resident * int64(os.Getpagesize())
}

// With adds flags to the command line of the next start; the last of several counts.
func (p *Process) With(flags ...string) { p.args = append(p.args, flags...) }

// Flag is the value of a flag on the process's command line, the last one, "" without it.
func (p *Process) Flag(name string) (value string) {
	for i, a := range p.args[:len(p.args)-1] {
		if a == name {
			value = p.args[i+1]
		}
	}
	return value
}

// LoseDisk removes the data directory of a node that is down.
func (p *Process) LoseDisk() {
	p.t.Helper()
	if p.Running() {
		p.t.Fatalf("%s runs", p.Name)
	}
	if err := os.RemoveAll(p.Flag("--data-dir")); err != nil {
		p.t.Fatal(err)
	}
}
