//go:build linux

package network

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// ClientsAddress is where the clients are.
const ClientsAddress = "10.99.0.254"

// Network connects network namespaces with a bridge, all inside the program's
// own. Nobody outside sees it, and it is gone when the program is.
type Network struct {
	home  *os.File // the program's own namespace
	Hosts []*Host

	mu    sync.Mutex
	paths map[route]*path
}

// Host is a network namespace with one interface.
type Host struct {
	Name, Address string
	ns            *os.File
	tun           *os.File // nil until one of its links is shaped
}

// New creates the bridge.
func New() (*Network, error) {
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	n := &Network{home: home, paths: map[route]*path{}}
	for _, args := range []string{
		"link add cluster type bridge",
		"link set cluster up",
		"addr add " + ClientsAddress + "/24 dev cluster",
	} {
		if err := command("ip", strings.Fields(args)...); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// Add makes a host.
func (n *Network) Add(name string) (*Host, error) {
	h := &Host{Name: name, Address: fmt.Sprintf("10.99.0.%d", len(n.Hosts)+1)}
	err := onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		var err error
		if h.ns, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return err
		}
		return command("ip", "link", "set", "lo", "up")
	}, n.home)
	if err != nil {
		return nil, fmt.Errorf("a network namespace for %s: %w", name, err)
	}
	n.Hosts = append(n.Hosts, h)
	// The other end of the wire is handed over by a file that the command
	// inherits.
	cmd := exec.Command("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", "/proc/self/fd/3")
	cmd.ExtraFiles = []*os.File{h.ns}
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	if err := command("ip", "link", "set", name, "master", "cluster", "up"); err != nil {
		return nil, err
	}
	if err := n.run(h, "ip", "addr", "add", h.Address+"/24", "dev", "eth0"); err != nil {
		return nil, err
	}
	return h, n.run(h, "ip", "link", "set", "eth0", "up")
}

// Inside runs f, and what it starts, in a host's namespace.
func (n *Network) Inside(h *Host, f func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("entering the network of %s: %w", h.Name, err)
		}
		return f()
	}, n.home)
}

// onThread runs f on a thread of its own, which goes home afterwards; one that
// cannot is not used again.
func onThread(f func() error, home *os.File) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := f()
		if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
			panic("the thread cannot return to its network: " + back.Error())
		}
		runtime.UnlockOSThread()
		done <- err
	}()
	return <-done
}

// Drop makes a host lose all packets that come from an address, or only those of
// one port on either side. The other direction stays as it is.
func (n *Network) Drop(at *Host, from, port string) error {
	args := []string{"-w", "-A", "INPUT", "-s", from}
	if port != "" {
		args = append(args, "-p", "tcp", "-m", "multiport", "--ports", port)
	}
	return n.run(at, "iptables", append(args, "-j", "DROP")...)
}

// Reset answers the TCP packets that a host gets from an address with a reset, which ends their connections at once.
func (n *Network) Reset(at *Host, from string) error {
	return n.run(at, "iptables", "-w", "-A", "INPUT", "-s", from, "-p", "tcp", "!", "--tcp-flags", "RST", "RST", "-j", "REJECT", "--reject-with", "tcp-reset")
}

// Heal undoes Drop, Reset and Shape.
func (n *Network) Heal() error {
	for _, h := range n.Hosts {
		if err := n.run(h, "iptables", "-w", "-F", "INPUT"); err != nil {
			return err
		}
		if h.tun == nil {
			continue
		}
		if err := n.run(h, "ip", "route", "flush", "dev", tunName); err != nil {
			return err
		}
	}
	return nil
}

// run runs a command on a host.
func (n *Network) run(h *Host, name string, args ...string) error {
	return n.Inside(h, func() error { return command(name, args...) })
}

func command(name string, args ...string) error {
	cmd := exec.Command(name, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}
