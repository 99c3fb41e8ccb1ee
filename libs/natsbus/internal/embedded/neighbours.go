package embedded

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"
)

// nameNeighbours has the server call other processes on this machine by their
// addresses instead of their names. It takes every address of the machine with its own
// port for itself, and drops a route whose name stands for one without a word; but
// where each process listens on an address of its own, they share the port.
func nameNeighbours(opts *server.Options) {
	ctx, cancel := context.WithTimeout(context.Background(), StartWithin)
	defer cancel()
	own := addressesOf(ctx, opts.Cluster.Host)
	if len(own) != 1 || own[0].IsUnspecified() {
		return // nobody else has this port here
	}
	machine, err := net.InterfaceAddrs()
	if err != nil {
		return // the server cannot know them either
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
			// Of a name for several, only those of the same family can be meant.
			if here && !ip.Equal(own[0]) && (ip.To4() == nil) == (own[0].To4() == nil) {
				r.Host = net.JoinHostPort(ip.String(), r.Port())
				break
			}
		}
	}
}

// addressesOf is what a host stands for now; nothing if that is not known.
func addressesOf(ctx context.Context, host string) []net.IP {
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	if err != nil {
		return nil
	}
	return ips
}
