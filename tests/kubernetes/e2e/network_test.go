package e2e

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// host is the address of the API server and of DNS. 198.18.0.0/15 is reserved for tests.
const host = "198.18.0.1"

// network is a bridge with a network namespace for each pod, and their DNS server.
type network struct {
	mu    sync.Mutex
	last  netip.Addr
	names map[netip.Addr][]string
}

func startNetwork(t *testing.T) *network {
	t.Helper()
	for _, i := range must.In(t).Get(net.Interfaces()) {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("%s is up: the test needs the empty namespaces that run.sh creates", i.Name)
		}
	}
	must.OK(t, script(`mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns
		ip link set lo up
		ip link add name pods address 02:00:00:00:00:01 type bridge
		ip address add "$1/16" dev pods
		ip link set dev pods up`, host))
	n := &network{last: netip.MustParseAddr(host)}
	n.names = map[netip.Addr][]string{n.last: {"kubernetes.default.svc"}}
	conn := must.In(t).Get(net.ListenPacket("udp", host+":53"))
	t.Cleanup(func() { must.OK(t, conn.Close()) })
	go n.serveDNS(conn)
	return n
}

func script(text string, args ...string) error {
	if out, err := exec.Command("sh", append([]string{"-ec", text, "sh"}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s\n%q: %w\n%s", text, args, err, out)
	}
	return nil
}

// attach creates a network namespace, which is named after its address. No address is used twice.
func (n *network) attach(names []string) (netip.Addr, error) {
	n.mu.Lock()
	n.last = n.last.Next()
	address := n.last
	n.names[address] = names
	n.mu.Unlock()
	return address, script(`ip netns add "$1"
		ip link add name "$1" master pods up type veth peer name eth0 netns "$1"
		printf 'link set lo up\naddress add %s/16 dev eth0\nlink set eth0 up\n' "$1" | ip -netns "$1" -batch -`, address.String())
}

// detach leaves an address at which nothing answers.
func (n *network) detach(address netip.Addr) error {
	n.mu.Lock()
	delete(n.names, address)
	n.mu.Unlock()
	return script(`ip netns delete "$1"`, address.String())
}

func (n *network) resolve(name string) (addresses []netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for address, names := range n.names {
		if slices.Contains(names, name) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (n *network) serveDNS(conn net.PacketConn) {
	for packet := make([]byte, 1500); ; {
		size, client, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:size]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.Additionals = true, true, nil
		addresses := n.resolve(strings.TrimSuffix(q.Name.String(), "."))
		if len(addresses) == 0 {
			m.RCode = dnsmessage.RCodeNameError
		}
		for _, address := range addresses {
			if q.Type == dnsmessage.TypeA {
				header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
				m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: address.As4()}})
			}
		}
		_, _ = conn.WriteTo(must.OrPanic(m.Pack()), client) // the client asks again
	}
}
