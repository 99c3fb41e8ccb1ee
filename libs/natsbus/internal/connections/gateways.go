package connections

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
)

// openGatewaysMax bounds the gateways that a server reports.
const openGatewaysMax = 16

// gatewayName begins the name of every etcd gateway's connection.
const gatewayName = "kvorum-etcd "

// openGateways are the connections named with api.OpenGatewayPrefix.
type openGateways struct {
	mu        sync.Mutex
	addresses map[uint64]string // by connection id
	all       []uint64          // the ids of the connections of any gateway, open or not
}

// NoteGateway records a client that has logged in, if it is such a gateway.
func (t *Table) NoteGateway(c server.ClientAuthentication) {
	g, srv := &t.gateways, t.srv
	if strings.HasPrefix(c.GetOpts().Name, gatewayName) {
		g.mu.Lock()
		g.all = slices.DeleteFunc(g.all, func(id uint64) bool { return srv.GetClient(id) == nil })
		if len(g.all) < openGatewaysMax {
			g.all = append(g.all, c.GetID())
		}
		g.mu.Unlock()
	}
	text, ok := strings.CutPrefix(c.GetOpts().Name, api.OpenGatewayPrefix)
	if !ok {
		return
	}
	text, _, _ = strings.Cut(text, " ")
	listen, err := netip.ParseAddrPort(text)
	if err != nil {
		return
	}
	ip := listen.Addr().WithZone("") // a zone is arbitrary text
	if from := c.RemoteAddress(); from != nil && ip.IsUnspecified() {
		if host, err := netip.ParseAddrPort(from.String()); err == nil && !host.Addr().IsLoopback() {
			ip = host.Addr()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.prune(srv)
	if len(g.addresses) < openGatewaysMax {
		g.addresses[c.GetID()] = netip.AddrPortFrom(ip, listen.Port()).String()
	}
}

func (g *openGateways) prune(srv *server.Server) {
	maps.DeleteFunc(g.addresses, func(id uint64, _ string) bool { return srv.GetClient(id) == nil })
}

// OpenGateways returns the sorted addresses of up to 16 connected etcd gateways that listen beyond
// loopback and require no client certificate.
func (t *Table) OpenGateways() []string {
	g := &t.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	g.prune(t.srv)
	return slices.Compact(slices.Sorted(maps.Values(g.addresses)))
}

// HasGateway reports whether an etcd gateway is connected to this server.
func (t *Table) HasGateway() bool {
	g := &t.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.all, func(id uint64) bool { return t.srv.GetClient(id) != nil })
}
