package degraded

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/torture/powerfs"
)

const (
	nodeCount    = 3
	startTimeout = time.Minute

	natsPort        = "4222"
	routePort       = "6222"
	fanoutRoutePort = "6223"
	etcdPort        = "2379"
	peerPort        = "2380"
)

// cluster is three machines with default settings. It ends with the process.
type cluster struct {
	system, bin, dir string
	net              *network.Network
	nodes            []*node // the first one leads at the start
}

// node is a machine with an etcd, or with a Kvorum node and a fan-out.
type node struct {
	*network.Host
	disk      *powerfs.FS
	dataDir   string
	processes []*process.Process
	// leadingTerm returns the Raft term if the node says that it leads, and otherwise 0.
	leadingTerm func(context.Context) uint64
}

func (n *node) at(port string) string { return net.JoinHostPort(n.Address, port) }

func (c *cluster) start(ctx context.Context) (err error) {
	if c.net, err = network.New(); err != nil {
		return err
	}
	for i := range nodeCount {
		name := fmt.Sprint("node-", i+1)
		mountpoint := filepath.Join(c.dir, name)
		n := &node{dataDir: filepath.Join(mountpoint, "data")}
		if n.Host, err = c.net.Add(name); err != nil {
			return err
		}
		if n.disk, err = powerfs.Mount(mountpoint, mountpoint+"-backing", powerfs.Options{}); err != nil {
			return err
		}
		for _, other := range c.nodes { // the relay counts the bytes of healthy links too
			if err := c.net.Shape(n.Host, other.Host, network.Link{}); err != nil {
				return err
			}
		}
		c.nodes = append(c.nodes, n)
	}
	startServers := c.startKvorum
	if c.system == etcd {
		startServers = c.startEtcd
	}
	if err := startServers(); err != nil {
		return err
	}
	return c.awaitLeader(ctx)
}

func (c *cluster) startKvorum() error {
	secret := filepath.Join(c.dir, "secret")
	err := os.WriteFile(secret, []byte(rand.Text()), 0o600)
	var all []process.Node
	for _, n := range c.nodes {
		all = append(all, process.Node{Name: n.Name, DataDir: n.dataDir, SecretFile: secret, Listen: n.at(natsPort), PeerListen: n.at(peerPort), RouteListen: n.at(routePort)})
	}
	for i, n := range c.nodes {
		err = errors.Join(err,
			c.startProgram(n, "kvorum-node", append(all[i].Args(all, all), "--etcd-listen", n.at(etcdPort))...),
			c.startProgram(n, "kvorum-watch", append(process.FanoutArgs(fmt.Sprint("watch-", i+1), all), "--route-listen", n.at(fanoutRoutePort))...))
	}
	return err
}

func (c *cluster) startEtcd() (err error) {
	var peers []string
	for _, n := range c.nodes {
		peers = append(peers, n.Name+"=http://"+n.at(peerPort))
	}
	for _, n := range c.nodes {
		peer, client := "http://"+n.at(peerPort), "http://"+n.at(etcdPort)
		err = errors.Join(err, c.startProgram(n, "etcd", "--name", n.Name, "--data-dir", n.dataDir, "--initial-cluster", strings.Join(peers, ","),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client, "--advertise-client-urls", client))
	}
	return err
}

func (c *cluster) startProgram(n *node, program string, args ...string) error {
	p := &process.Process{
		Path: filepath.Join(c.bin, program), Args: args, LogFile: filepath.Join(c.dir, n.Name+"-"+program+".log"),
		Launch: func(cmd *exec.Cmd) error {
			return c.net.Inside(n.Host, cmd.Start)
		},
	}
	n.processes = append(n.processes, p)
	return p.Start()
}

// awaitLeader waits until a node leads, and makes it the first.
func (c *cluster) awaitLeader(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, n := range c.nodes {
		if n.leadingTerm, err = c.connectStatus(ctx, n); err != nil {
			return errors.Join(err, c.checkRunning())
		}
	}
	return wait.Retry(ctx, statusInterval, func() error {
		for i, n := range c.nodes {
			if n.leadingTerm(ctx) != 0 {
				c.nodes = drivers.Rotate(c.nodes, i)
				return nil
			}
		}
		return errors.Join(errors.New("no node leads"), c.checkRunning())
	})
}

// checkRunning fails if a server has exited.
func (c *cluster) checkRunning() error {
	for _, n := range c.nodes {
		for _, p := range n.processes {
			if !p.Running() {
				return fmt.Errorf("%s of %s has exited: %s", filepath.Base(p.Path), n.Name, process.Tail(p.Log(), 5))
			}
		}
	}
	return nil
}

func (c *cluster) bytesBetweenNodes() (total int64) {
	for i, n := range c.nodes {
		for _, other := range c.nodes[:i] {
			total += c.net.RelayedBytes(n.Host, other.Host)
		}
	}
	return total
}
