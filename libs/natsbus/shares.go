package natsbus

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/system/descriptors"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// pruneEach spaces the searches for closed connections, by the number of connections.
const pruneEach = 10 * time.Microsecond

// owner is whose share a connection takes: a user's, or a program's where many have the same
// identity. A program is known by its host and the name of its connections.
type owner struct{ user, host, name string }

func ownerOf(c server.ClientAuthentication, client Client, proof Credentials) owner {
	o := owner{user: cmp.Or(proof.Proven, client.Name, client.Principal)}
	if Anonymous(client.Principal) || client.Administrator || proof.Proven != "" {
		o.host, _, _ = net.SplitHostPort(proof.Address)
		o.name = fmt.Sprintf("%.64s", c.GetOpts().Name)
	}
	return o
}

func (o owner) String() string {
	if o.host == "" {
		return fmt.Sprintf("user %q", o.user)
	}
	return fmt.Sprintf("client %q at %s (user %q)", o.name, o.host, o.user)
}

// shares knows the owners of a server's network connections. The server does not report that one
// has closed, so they are pruned when the numbers matter.
type shares struct {
	connectionsMax int

	mu     sync.Mutex
	owners map[uint64]owner // by connection id
	counts map[owner]int
	pruned time.Time
}

// admit reports whether a connection that has logged in may stay, and otherwise tells it why not.
//
// The last connections are a reserve. An owner gets one only while it has fewer than are left for
// it. Half of them are for administrators, and half of those for the cluster's secret.
func (s *shares) admit(srv *server.Server, c server.ClientAuthentication, client Client, proof Credentials) bool {
	if proof.Address == "pipe" { // this process takes no descriptor
		return true
	}
	o, used := ownerOf(c, client, proof), srv.NumClients()+srv.NumLeafNodes()
	free, reserve := s.connectionsMax-used, s.connectionsMax/reservedPart
	if files, kept := descriptors.Free(natsx.Socket(c)); files-kept < free-reserve { // the store or the gateway has many
		free, reserve = files, kept
	}
	limit, scarce := used+free, free < reserve
	switch {
	case proof.Proven != "":
	case client.Administrator:
		free -= reserve / 4
	default:
		free -= reserve / 2
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.owners) > 2*used || scarce && time.Since(s.pruned) > time.Duration(len(s.owners))*pruneEach {
		s.prune(srv)
	}
	s.forget(c.GetID()) // it may log in again
	if scarce && s.counts[o] > free {
		srv.Warnf("refusing connections of %s, which has more than its share: this node is near its limit of %d", o, max(limit, used))
		natsx.QueueError(c, server.ErrTooManyConnections)
		return false
	}
	s.owners[c.GetID()] = o
	s.counts[o]++
	return true
}

// prune forgets closed connections. s.mu is locked.
func (s *shares) prune(srv *server.Server) {
	for id := range s.owners {
		if srv.GetClient(id) == nil && srv.GetLeafNode(id) == nil {
			s.forget(id)
		}
	}
	s.pruned = time.Now()
}

func (s *shares) forget(id uint64) {
	if o, ok := s.owners[id]; ok {
		delete(s.owners, id)
		s.counts[o]--
		if s.counts[o] == 0 {
			delete(s.counts, o)
		}
	}
}

func (s *shares) all() map[uint64]owner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.owners)
}
