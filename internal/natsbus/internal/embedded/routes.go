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

// NATS servers gossip their routes, so a server also connects to servers that it was not configured with. But a server keeps
// retrying only its configured routes. So each server is configured with a route to every other server.

// routes holds the URLs of a server's configured routes, by address.
type routes map[string]*url.URL

// reportEvery is the number of connection attempts, a second apart, between log messages about an unreachable server.
const reportEvery = 60

// Prepare completes the options for starting or reloading the server, with routes to the given host:port addresses. The accounts
// and users in opts must be new values on every call, because the server removes the mappings from the accounts that it is given.
func (e *Server) Prepare(opts *server.Options, addresses []string) error {
	next := routes{}
	for _, a := range addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return fmt.Errorf("route %q: want HOST:PORT: %w", a, err)
		}
		// Reuse the URL: the server would treat a different one as a new route, and reconnect.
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

// Complete is like Prepare, but keeps the current routes.
func (e *Server) Complete(opts *server.Options) {
	opts.NoSigs = true
	opts.Cluster.Permissions = e.Guard.permissions()
	opts.ConnectErrorReports, opts.ReconnectErrorReports = reportEvery, reportEvery
	// ReloadOptions sorts the routes in place while other goroutines read them. Sorting them here leaves it nothing to move.
	opts.Routes = slices.SortedFunc(maps.Values(e.routes), func(a, b *url.URL) int { return strings.Compare(a.String(), b.String()) })
}
