package connections

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
)

// openGatewaysMax bounds the gateways that a server reports.
const openGatewaysMax = 16

// gatewayName begins the name of every etcd gateway's connection.
const gatewayName = "kvorum-etcd "

// gatewaySet has up to openGatewaysMax connections of gateways.
type gatewaySet struct {
	mu        sync.Mutex
	addresses map[uint64]string // by connection id
}

func (g *gatewaySet) add(srv *server.Server, id uint64, address string) {
	g.lock(srv)
	defer g.mu.Unlock()
	if len(g.addresses) < openGatewaysMax {
		g.addresses[id] = address
	}
}

// connected returns the sorted addresses of the gateways that are still connected.
func (g *gatewaySet) connected(srv *server.Server) []string {
	g.lock(srv)
	defer g.mu.Unlock()
	return slices.Compact(slices.Sorted(maps.Values(g.addresses)))
}

// lock locks mu, and forgets the connections that have ended.
func (g *gatewaySet) lock(srv *server.Server) {
	g.mu.Lock()
	maps.DeleteFunc(g.addresses, func(id uint64, _ string) bool { return srv.GetClient(id) == nil })
}

// NoteGateway is called when a client has logged in as a principal. It records the client if the connection's name is that of an
// etcd gateway.
//
// A gateway requires its etcd clients to log in only if it has itself logged in as auth.Gateway. Enabling or disabling
// authentication closes the connection, so its principal cannot change after this call.
func (t *Table) NoteGateway(c server.ClientAuthentication, principal string) {
	if strings.HasPrefix(c.GetOpts().Name, gatewayName) {
		t.gateways.add(t.srv, c.GetID(), "")
	}
	text, ok := strings.CutPrefix(c.GetOpts().Name, api.OpenGatewayPrefix)
	if !ok || principal == auth.Gateway {
		return
	}
	text, _, _ = strings.Cut(text, " ")
	listen, err := netip.ParseAddrPort(text)
	if err != nil {
		return
	}
	ip := listen.Addr().WithZone("") // an IPv6 zone is arbitrary text, so drop it
	if from := c.RemoteAddress(); from != nil && ip.IsUnspecified() {
		if host, err := netip.ParseAddrPort(from.String()); err == nil && !host.Addr().IsLoopback() {
			ip = host.Addr()
		}
	}
	t.openGateways.add(t.srv, c.GetID(), netip.AddrPortFrom(ip, listen.Port()).String())
}

// OpenGateways returns the sorted addresses of up to 16 connected etcd gateways that listen beyond
// loopback and require neither a client certificate nor a login.
func (t *Table) OpenGateways() []string { return t.openGateways.connected(t.srv) }

// HasGateway reports whether an etcd gateway is connected to this server.
func (t *Table) HasGateway() bool { return len(t.gateways.connected(t.srv)) > 0 }
