package natsbus

import (
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// leafHandshakeMax is how long a leaf node stays in leafGuard if its CONNECT fails after the login.
const leafHandshakeMax = time.Minute

// leafGuard disconnects leaf nodes whose cluster name contains a tab or a line break. The server
// writes that name into the route protocol, so it could carry requests in any principal's name to
// the other servers. nats-server refuses such names itself from 2.15.4 on.
//
// The server stores the name after the login. The guard checks it at the notice that follows, before
// the server reads the leaf node's next message.
type leafGuard struct {
	server.Logger
	srv *server.Server

	mu      sync.Mutex
	pending map[uint64]server.ClientAuthentication // logged in, but not checked yet
	closed  bool
}

// enter is called at a leaf node's login, and reports whether it may go on.
func (g *leafGuard) enter(c server.ClientAuthentication) bool {
	natsx.FreezeLeafInfo(c)
	id := c.GetID()
	connected := g.srv.GetLeafNode(id) != nil // a second CONNECT could rename it
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || connected {
		return false
	}
	g.pending[id] = c
	time.AfterFunc(leafHandshakeMax, func() { g.take(id) })
	return true
}

func (g *leafGuard) take(id uint64) server.ClientAuthentication {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer delete(g.pending, id)
	return g.pending[id]
}

// Noticef implements server.Logger.
func (g *leafGuard) Noticef(format string, v ...any) {
	if id, ok := natsx.LeafConnected(format); ok {
		if c := g.take(id); c != nil && natsx.ClearInvalidCluster(c) {
			g.Warnf("a leaf node's cluster name contains white space, so its link is closed")
			// Closing logs as well, and the server holds the lock of its logger. It fails if the leaf node has left.
			go func() { _ = g.srv.DisconnectClientByID(id) }()
		}
	}
	g.Logger.Noticef(format, v...)
}

// close refuses further leaf nodes, and gives those that have logged in a second to be checked.
// It must precede lame duck mode, in which the server stores the name but logs no notice.
func (g *leafGuard) close() {
	for range 100 {
		g.mu.Lock()
		g.closed = true
		left := len(g.pending)
		g.mu.Unlock()
		if left == 0 {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
