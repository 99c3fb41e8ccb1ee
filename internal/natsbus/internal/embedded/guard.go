package embedded

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// contactLasts is how long a server of another cluster is remembered after its last attempt to open a route.
	contactLasts = 10 * time.Second
	// refusalDelay is how long the login of a server of another cluster waits before it is refused. nats-server warns at 2 s.
	refusalDelay = 1500 * time.Millisecond
	// contactsMax bounds how many servers of other clusters are remembered. The routes of further servers are closed all the
	// same.
	contactsMax = 64
)

// Guard closes the NATS routes to servers of other Kvorum clusters, and to servers that announce no identity: see package
// identity. A server announces its identity in its route permissions, encoded as a subject that it does not export.
type Guard struct {
	// Source provides this server's identity. It is nil for a server that announces no identity, and accepts every route.
	Source identity.Source
	// OnlyNodes is set for the peer bus, where the Guard also admits only one process for each name: see duplicates.go.
	OnlyNodes bool

	server   *Server
	mu       sync.Mutex
	uid      string              // this server's cluster UID at the time when g.contacts was recorded
	contacts map[string]*contact // the refused servers of other clusters, by server id, which is new in each process
	// duplicates has the names of the servers that were refused because another process had their name, by server id.
	duplicates map[string]string
	otherNames atomic.Int64 // see CallsUnderOtherNames
}

type contact struct {
	identity.Contact
	seen time.Time // when the server last tried to open a route
}

// permissions returns the route permissions that announce the server's identity.
func (g *Guard) permissions() *server.RoutePermissions {
	if g.Source == nil {
		return nil
	}
	return &server.RoutePermissions{Export: &server.SubjectPermission{Deny: []string{g.Source.Announced().Subject()}}}
}

// registered checks a new route connection. It is called on that connection's goroutine.
func (g *Guard) registered(id uint64) {
	routes := slices.DeleteFunc(natsx.Routes(g.server.NATS), func(r natsx.Route) bool { return r.GetID() == id && !g.check(r, true) })
	if g.OnlyNodes {
		g.closeDuplicates(routes)
	}
}

// CallsUnderOtherNames returns how often a server with the cluster secret has tried to open a route under another NATS cluster name.
// nats-server refuses such a server before it announces its identity.
func (g *Guard) CallsUnderOtherNames() int64 { return g.otherNames.Load() }

// run repeats CheckRoutes until the server stops, because either end of a route may learn its cluster UID only later.
func (g *Guard) run() {
	for g.server.NATS.Running() {
		g.CheckRoutes()
		time.Sleep(wait.Aligned(time.Second))
	}
}

// CheckRoutes closes the routes to other clusters, and returns the identities of the remaining connections.
func (g *Guard) CheckRoutes() (kept []identity.Identity) {
	for _, r := range natsx.Routes(g.server.NATS) {
		if g.Source == nil || g.check(r, false) {
			kept = append(kept, identity.Parse(r.NotExported))
		}
	}
	return kept
}

// check closes a route if it leads to another cluster or to a server that is too old. It reports whether the route stays open.
func (g *Guard) check(r natsx.Route, isNew bool) bool {
	other := identity.Parse(r.NotExported)
	g.Source.Met(other)
	own := g.Source.Announced()
	switch {
	case mutant.Is(mutant.ForeignRouteKept):
		return true
	case own.Differs(other), other.Kind == identity.Unannounced:
		g.note(r, other)
		r.StopRedialing()
	case isNew && !g.OnlyNodes && own.AllAnnounce() && other.Kind == identity.Node && other.UID == "":
		// Close the route. The other node has no cluster UID: it has just founded another cluster, or it is a founding member of
		// this cluster that lags. It will dial again, and have a UID by then.
	default:
		g.lock()
		defer g.mu.Unlock()
		delete(g.contacts, r.RemoteID) // a watch fan-out may have moved to this cluster, for example after a restore
		return true
	}
	closeSocket(r.ClientAuthentication)
	return false
}

func closeSocket(c server.ClientAuthentication) {
	if conn := natsx.Socket(c); conn != nil {
		_ = conn.Close() // fails if the other end has already closed it
	}
}

// hostOf returns the IP address of a route's other end, or "" if the route has closed.
func hostOf(r natsx.Route) (host string) {
	if address := r.RemoteAddress(); address != nil {
		host, _, _ = net.SplitHostPort(address.String())
	}
	return host
}

// lock locks mu. It also forgets the refused servers that have expired, or that were recorded while this server had another
// cluster UID.
func (g *Guard) lock() {
	g.mu.Lock()
	if g.Source == nil {
		return
	}
	if uid := g.Source.Announced().UID; uid != g.uid || g.contacts == nil {
		g.uid, g.contacts = uid, map[string]*contact{}
	}
	maps.DeleteFunc(g.contacts, func(_ string, c *contact) bool { return time.Since(c.seen) > contactLasts })
}

// note records that a server's route was refused, and logs a warning the first time.
func (g *Guard) note(r natsx.Route, other identity.Identity) {
	c := &contact{identity.Contact{Identity: other, Name: r.RemoteName, Host: hostOf(r)}, time.Now()}
	g.lock()
	defer g.mu.Unlock()
	switch {
	case g.contacts[r.RemoteID] != nil:
	case len(g.contacts) >= contactsMax:
		return
	case other.Kind == identity.Unannounced:
		g.server.Log.Warn("refusing a server that is too old to announce its cluster; rolling upgrades start from 0.10.0: "+
			"if it is a fan-out, upgrade it; if it is a member, stop all nodes and upgrade them together; "+
			"if it belongs to another cluster, remove this cluster's addresses from its settings", "server", c.Name, "host", c.Host)
	default:
		g.server.Log.Warn("refusing a server of another cluster that has the same secret and token, such as a restored copy: remove each cluster's addresses from the other's settings",
			"server", c.Name, "host", c.Host, "its_cluster", other.UID, "this_cluster", g.uid)
	}
	g.contacts[r.RemoteID] = c
}

// refuses reports whether another server's login must be refused, because its last route showed it to be a node of another
// cluster. NATS servers gossip every route that passes the login, so without this refusal the two clusters would dial each other
// without a pause. A watch fan-out is not refused here, because it may move to this cluster; its identity is checked after each
// login instead.
func (g *Guard) refuses(serverID string) bool {
	g.lock()
	defer g.mu.Unlock()
	c := g.contacts[serverID]
	if c == nil || c.Kind == identity.FanOut {
		return false
	}
	c.seen = time.Now()
	return true
}

// refuse closes a route connection after refusalDelay, during which the connection carries nothing. The delay slows down servers
// of earlier releases. Those redial at once, and also start another dialing loop whenever they learn of this server by gossip
// while they have no connection to it.
func (g *Guard) refuse(c server.ClientAuthentication) {
	for end := time.Now().Add(refusalDelay); time.Now().Before(end) && g.server.NATS.Running(); {
		time.Sleep(wait.Tick)
	}
	closeSocket(c)
}

// Contacts returns the servers of other clusters that were refused within contactLasts, sorted by name.
func (g *Guard) Contacts() (all []identity.Contact) {
	g.lock()
	defer g.mu.Unlock()
	for _, c := range g.contacts {
		all = append(all, c.Contact)
	}
	slices.SortFunc(all, func(a, b identity.Contact) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host))
	})
	return all
}
