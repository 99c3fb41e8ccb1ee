package embedded

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"
)

// nameNeighbours replaces host names by IP addresses in the routes to other processes on this machine. Several processes can
// listen on the same port, each at its own address. But if a route has nats-server's own port, and its host name resolves to any
// address of this machine, nats-server takes the route for one to itself and silently drops it.
func nameNeighbours(opts *server.Options) {
	ctx, cancel := context.WithTimeout(context.Background(), StartWithin)
	defer cancel()
	own := addressesOf(ctx, opts.Cluster.Host)
	if len(own) != 1 || own[0].IsUnspecified() {
		return // no other process on this machine can have the same port
	}
	machine, err := net.InterfaceAddrs()
	if err != nil {
		return // then the server cannot list the addresses either
	}
	for _, r := range opts.Routes {
		if r.Port() != strconv.Itoa(opts.Cluster.Port) || net.ParseIP(r.Hostname()) != nil {
			continue
		}
		for _, ip := range addressesOf(ctx, r.Hostname()) {
			here := slices.ContainsFunc(machine, func(a net.Addr) bool {
				n, ok := a.(*net.IPNet)
				return ok && n.IP.Equal(ip)
			})
			// If the name has several addresses, only one of the same IP family can be meant.
			if here && !ip.Equal(own[0]) && (ip.To4() == nil) == (own[0].To4() == nil) {
				r.Host = net.JoinHostPort(ip.String(), r.Port())
				break
			}
		}
	}
}

// addressesOf resolves a host name. It returns nil if the lookup fails.
func addressesOf(ctx context.Context, host string) []net.IP {
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	if err != nil {
		return nil
	}
	return ips
}
