//go:build linux

package network

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	tunFile = "/dev/net/tun"
	// tunName is the interface through which a host sends to the relay, and receives from it.
	tunName = "relay"
	mtu     = 1500
)

// route names a path by the addresses of its hosts.
type route struct{ from, to string }

// CanShape reports whether this machine has what Shape needs.
func CanShape() bool { return unix.Access(tunFile, unix.R_OK|unix.W_OK) == nil }

// Shape sets the link between two hosts, also for open connections, until Heal. It must not run
// concurrently with itself or with Heal.
func (n *Network) Shape(a, b *Host, link Link) error {
	if err := errors.Join(n.attach(a), n.attach(b)); err != nil {
		return fmt.Errorf("starting the packet relay: %w", err)
	}
	return errors.Join(n.divert(a, b, link), n.divert(b, a, link))
}

// RelayedBytes returns the size of all IP packets that the relay has delivered between two hosts.
func (n *Network) RelayedBytes(a, b *Host) (total int64) {
	for _, r := range []route{{a.Address, b.Address}, {b.Address, a.Address}} {
		if p := n.pathOf(r); p != nil {
			total += p.delivered.Load()
		}
	}
	return total
}

func (n *Network) pathOf(r route) *path {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paths[r]
}

// divert routes one direction through the relay.
func (n *Network) divert(from, to *Host, link Link) error {
	r := route{from.Address, to.Address}
	p := n.pathOf(r)
	if p == nil {
		p = newPath()
		go p.deliver(func(data []byte) { _, _ = to.tun.Write(data) }) // a failed write is a lost packet
		n.mu.Lock()
		n.paths[r] = p
		n.mu.Unlock()
	}
	p.setLink(link)
	return n.run(from, "ip", "route", "replace", to.Address, "dev", tunName, "src", from.Address)
}

// attach gives a host its TUN device, unless it has one.
func (n *Network) attach(h *Host) error {
	if h.tun != nil {
		return nil
	}
	return n.Inside(h, func() (err error) {
		if h.tun, err = openTUN(); err != nil {
			return err
		}
		go n.relay(h)
		// While routes change, packets arrive on another interface than their replies leave by.
		for _, name := range []string{"all", "eth0", tunName} {
			if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/rp_filter", []byte("0"), 0o600); err != nil {
				return err
			}
		}
		return command("ip", "link", "set", tunName, "mtu", strconv.Itoa(mtu), "txqueuelen", strconv.Itoa(packetsMax), "up")
	})
}

func openTUN() (*os.File, error) {
	request, err := unix.NewIfreq(tunName)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	// Go's poller accepts the descriptor only once it has an interface, so os.OpenFile would be too early.
	fd, err := unix.Open(tunFile, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", tunFile, err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), tunFile), nil
}

// relay reads a host's packets until the program ends.
func (n *Network) relay(from *Host) {
	const headerBytes, destinationOffset = 20, 16 // of IPv4
	buf := make([]byte, mtu)
	for {
		size, err := from.tun.Read(buf)
		if err != nil {
			panic(fmt.Errorf("the packet relay of %s: %w", from.Name, err)) // it would look like a fault of the cluster
		}
		if version := buf[0] >> 4; size < headerBytes || version != 4 {
			continue
		}
		to := net.IP(buf[destinationOffset:headerBytes])
		if p := n.pathOf(route{from.Address, to.String()}); p != nil {
			p.send(bytes.Clone(buf[:size]))
		}
	}
}
