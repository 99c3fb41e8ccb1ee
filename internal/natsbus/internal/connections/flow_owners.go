package connections

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Owner is whom a connection is attributed to when the server's resources are shared. It is normally a user. If many clients have
// the same identity, it is a program, which is identified by its host and the name of its connections.
type Owner struct{ User, Host, Name string }

func (o Owner) String() string {
	if o.Host == "" {
		return fmt.Sprintf("user %q", o.User)
	}
	return fmt.Sprintf("client %q at %s (user %q)", o.Name, o.Host, o.User)
}

// OwnerRank is a client's priority for the connections that a server keeps in reserve (see Owners.Admit). Its value is the number of
// quarters of that reserve that the client cannot use.
type OwnerRank int

// These are the ranks of services that know the cluster's secret, of administrators, and of all other clients.
const (
	Service OwnerRank = iota
	Administrator
	Ordinary
)

// Owners records the Owner of each of a server's network connections. The server does not report closed connections, so Owners
// searches for them when it needs accurate counts. The zero value is ready for use.
type Owners struct {
	mu          sync.Mutex
	connections map[uint64]*ownedConnection // by id
	counts      map[Owner]int               // the number of connections of each owner; never 0
	pruneAt     time.Time                   // when a login may search for closed connections again
}

// ownedConnection is a client or a leaf node that has logged in.
type ownedConnection struct {
	owner  Owner // guarded by Owners.mu
	client server.ClientAuthentication
	count  func() (received, delivered int64, subscriptions int) // nil for a leaf node

	paused, pausing atomic.Bool // see setPaused

	// The remaining fields belong to the loop in RunFlowControl, and hold the values of its last inspection.
	received, delivered    int64
	window                 routeWindow
	subscriptions, inboxes int // inboxes does not count the first freeInboxes
	restricted             bool
}

// Admit reports whether a connection that has logged in may stay. If not, it queues an error message for the client.
//
// The last 1/ReservedPart of connectionsMax is a reserve. An owner gets a connection from the reserve only if the number of
// connections that it already has is at most the number of reserved connections that are still available to its OwnerRank.
func (o *Owners) Admit(srv *server.Server, c server.ClientAuthentication, owner Owner, rank OwnerRank, connectionsMax int) bool {
	used := srv.NumClients() + srv.NumLeafNodes()
	free, reserve := connectionsMax-used, connectionsMax/ReservedPart
	files, kept := resources.FreeDescriptors(natsx.Socket(c))
	if files-kept < free-reserve { // file descriptors are the tighter limit: the store or the gateway uses many
		free, reserve = files, kept
	}
	scarce, left := free < reserve, free-reserve*int(rank)/4

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.connections == nil {
		o.connections, o.counts = map[uint64]*ownedConnection{}, map[Owner]int{}
	}
	if len(o.connections) > 2*used || (scarce && time.Now().After(o.pruneAt)) {
		o.prune(srv)
	}
	conn := o.connections[c.GetID()]
	if conn != nil { // a second CONNECT on the same connection
		o.forget(conn)
	} else {
		conn = &ownedConnection{client: c}
		if c.Kind() == server.CLIENT {
			conn.count = natsx.Counters(c)
		}
	}
	if scarce && o.counts[owner] > left {
		srv.Warnf("refusing connections of %s, which has more than its share: this node is near its limit of %d", owner, used+max(free, 0))
		natsx.QueueError(c, server.ErrTooManyConnections)
		return false
	}
	conn.owner, o.connections[c.GetID()] = owner, conn
	o.counts[owner]++
	return true
}

// Paused reports whether flow control keeps the server from reading a connection.
func (o *Owners) Paused(id uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	conn := o.connections[id]
	return conn != nil && conn.paused.Load()
}

// prune forgets closed connections. o.mu is locked.
func (o *Owners) prune(srv *server.Server) {
	began := time.Now()
	for id, conn := range o.connections {
		if srv.GetClient(id) == nil && srv.GetLeafNode(id) == nil {
			o.forget(conn)
		}
	}
	o.pruneAt = time.Now().Add(wait.Cooldown(time.Since(began)))
}

func (o *Owners) forget(conn *ownedConnection) {
	delete(o.connections, conn.client.GetID())
	o.counts[conn.owner]--
	if o.counts[conn.owner] == 0 {
		delete(o.counts, conn.owner)
	}
}

// clients returns the open connections other than leaf nodes.
func (o *Owners) clients(srv *server.Server) []*ownedConnection {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := make([]*ownedConnection, 0, len(o.connections))
	for id, conn := range o.connections {
		switch {
		case conn.count == nil:
		case srv.GetClient(id) == nil:
			o.forget(conn)
		default:
			all = append(all, conn)
		}
	}
	return all
}

func (o *Owners) group(connections []*ownedConnection) map[Owner][]*ownedConnection {
	o.mu.Lock()
	defer o.mu.Unlock()
	groups := map[Owner][]*ownedConnection{}
	for _, conn := range connections {
		groups[conn.owner] = append(groups[conn.owner], conn)
	}
	return groups
}
