package embedded

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// A server learns from each other one whom that is connected to, and connects there as
// well, but tries again only where it has a route of its own. So it gets one to each.

// routes are a server's own, by the addresses that they were made for.
type routes map[string]*url.URL

// reportEvery is after how many tries, a second apart, the log names a server that
// cannot be reached.
const reportEvery = 60

// Prepare completes the options for the server to start with or, if it runs, for
// ReloadOptions: with routes to the addresses, each host:port. Accounts and users in opts
// must be new ones every time, because the server takes the mappings out of the accounts.
func (e *Server) Prepare(opts *server.Options, addresses []string) error {
	next := routes{}
	for _, a := range addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return fmt.Errorf("route %q: want HOST:PORT: %w", a, err)
		}
		// With another URL it would be another route: the server would connect again.
		next[a] = e.routes[a]
		if next[a] == nil {
			next[a] = &url.URL{Scheme: "nats-route", Host: a, User: url.UserPassword(opts.Cluster.Username, opts.Cluster.Password)}
			opts.Routes = append(opts.Routes, next[a])
		}
	}
	nameNeighbours(opts)
	e.routes = next
	e.Complete(opts)
	return nil
}

// Complete does the same with the routes that there are.
func (e *Server) Complete(opts *server.Options) {
	opts.NoSigs = true
	opts.Cluster.Permissions = e.Guard.permissions()
	opts.ConnectErrorReports, opts.ReconnectErrorReports = reportEvery, reportEvery
	// ReloadOptions sorts the routes in use in their place, while others read them.
	opts.Routes = slices.SortedFunc(maps.Values(e.routes), func(a, b *url.URL) int { return strings.Compare(a.String(), b.String()) })
}
