package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	nodes = 3
	// memoryBytes is the most memory that a node may use. GOMEMLIMIT is set to three quarters of it, as in a
	// container.
	memoryBytes = 512 << 20
	// patience is the timeout of a request, and of the first start.
	patience  = 10 * time.Minute
	pollEvery = 100 * time.Millisecond
)

type node struct {
	process.Process
	name, url string
	groups    cgroups
	joinArgs  []string // the flags with which the first node admits the others
}

// cluster begins with one node. The others are started by join.
type cluster struct {
	options
	home    string
	nodes   [nodes]*node
	version string
	value   []byte
	gone    int // keys that a step has deleted
	// admin carries out the steps, and writer the steady load.
	admin, writer *client.Client
	// abort ends the run when a node exits by itself.
	abort context.CancelCauseFunc
}

func startCluster(ctx context.Context, o options, abort context.CancelCauseFunc) (_ *cluster, err error) {
	c := &cluster{options: o, value: make([]byte, o.valueBytes()), abort: abort}
	_, _ = rand.Read(c.value) // never fails
	if c.home, err = os.MkdirTemp(o.dir, "kvorum-large-"); err != nil {
		return nil, err
	}
	if err := c.start(ctx); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

func (c *cluster) start(ctx context.Context) error {
	err := c.configure()
	if c.mebibytes == 0 { // otherwise the nodes derive it from their limit
		err = errors.Join(err, os.Setenv("GOMEMLIMIT", fmt.Sprint(memoryBytes/4*3)))
	}
	if err != nil {
		return err
	}
	if err := c.nodes[0].Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, to := range []**client.Client{&c.admin, &c.writer} {
		err := wait.Retry(ctx, pollEvery, func() (err error) {
			*to, err = client.Connect(ctx, c.urls(), client.Timeout(patience))
			return err
		})
		if err != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
	first := c.nodes[0]
	if err := c.awaitVoter(ctx, first); err != nil {
		return err
	}
	first.Kill()
	first.Args = first.joinArgs
	if err := first.Start(); err != nil {
		return err
	}
	return c.awaitVoter(ctx, first)
}

func (c *cluster) configure() error {
	secret := filepath.Join(c.home, "secret")
	addresses, err := procs.FreePorts(3 * nodes)
	if err != nil {
		return err
	}
	for i := range c.nodes {
		name, at := fmt.Sprintf("node-%d", i+1), addresses[3*i:]
		settings := process.Node{Name: name, DataDir: filepath.Join(c.home, name), SecretFile: secret, Listen: at[0], PeerListen: at[1], RouteListen: at[2]}
		n := &node{name: name, url: "nats://" + settings.Listen, groups: cgroups{}}
		n.Launch = n.groups.launch
		n.Path, n.LogFile = filepath.Join(c.bin, "kvorum-node"), filepath.Join(c.dir, "large-"+name+".log")
		if i == 0 {
			n.Args = settings.Args([]process.Node{settings}, nil)
			n.joinArgs = append(settings.JoinArgs([]string{"nats://" + addresses[3]}), "--advertise", "127.0.0.1")
		} else {
			n.Args = settings.JoinArgs([]string{c.nodes[0].url})
		}
		n.Exited = func(state *os.ProcessState) {
			if state.Exited() { // not by a signal
				c.abort(fmt.Errorf("%s: %v\n%s", name, state, process.Tail(n.Log(), 20)))
			}
		}
		c.nodes[i] = n
		if err := c.confine(n); err != nil {
			return err
		}
	}
	return os.WriteFile(secret, []byte(rand.Text()), 0o600)
}

// confine creates a node's control groups, and limits its memory.
func (c *cluster) confine(n *node) (err error) {
	name := filepath.Base(c.home) + "-" + n.name
	if c.cpus > 0 {
		err = n.groups.add("cpu", name)
	}
	if c.mebibytes > 0 && err == nil {
		err = n.groups.add("memory", name)
	}
	if err != nil {
		return err
	}
	return n.groups.set("memory.limit_in_bytes", int64(c.mebibytes)<<20)
}

// limitCPUs follows the joins, which would otherwise take most of a short run.
func (c *cluster) limitCPUs() (err error) {
	for _, n := range c.nodes {
		err = errors.Join(err, n.groups.set("cpu.cfs_quota_us", int64(c.cpus*cpuPeriod)))
	}
	return err
}

func (c *cluster) stop() {
	for _, cl := range []*client.Client{c.admin, c.writer} {
		if cl != nil {
			cl.Close()
		}
	}
	var err error
	for _, n := range c.nodes {
		if n != nil {
			n.Kill()
			err = errors.Join(err, n.groups.remove())
		}
	}
	if err := errors.Join(err, os.RemoveAll(c.home)); err != nil {
		fmt.Fprintln(os.Stderr, "large:", err)
	}
}

func (c *cluster) urls() string {
	var urls []string
	for _, n := range c.nodes {
		urls = append(urls, n.url)
	}
	return strings.Join(urls, ",")
}

// command returns an invocation of the kvorum program that connects to the cluster.
func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(c.bin, "kvorum"), append([]string{"--server", c.urls(), "--timeout", patience.String()}, args...)...)
	cmd.Stderr = os.Stderr
	return cmd
}

// awaitVoter returns when a node votes, and serves linearizable reads.
func (c *cluster) awaitVoter(ctx context.Context, n *node) error {
	wait.Poll(ctx, pollEvery, func() bool {
		once, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		status, err := c.admin.StatusOf(once, n.name)
		for _, m := range status.GetMembers() {
			if err == nil && m.Name == n.name && !m.Learner && status.Ready {
				c.version = status.Version
				return true
			}
		}
		if !n.Running() {
			c.abort(fmt.Errorf("%s has stopped:\n%s", n.name, process.Tail(n.Log(), 20)))
		}
		return false
	})
	return context.Cause(ctx)
}

func (c *cluster) leader(ctx context.Context) (*node, error) {
	status, err := c.admin.Status(ctx)
	for _, n := range c.nodes {
		if n.name == status.GetLeader() {
			return n, nil
		}
	}
	return nil, errors.Join(errors.New("no leader is known"), err)
}
