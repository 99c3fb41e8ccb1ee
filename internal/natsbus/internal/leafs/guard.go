package leafs

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// handshakeMax is how long Guard keeps its record of a leaf node whose CONNECT fails after the login.
const handshakeMax = time.Minute

// Guard follows each leaf node from its login to the end of its handshake. It then reports the link to the function of OnLink, and
// closes it if its user has changed in between.
//
// The server logs a notice at the end of the handshake. Guard acts as the server's logger, so it handles the link before the
// server reads the leaf node's next message.
type Guard struct {
	server.Logger
	srv     *server.Server
	onLogin atomic.Pointer[func(server.ClientAuthentication, accounts.Client) (connected func())] // see OnLink

	mu      sync.Mutex
	pending map[uint64]login // the leaf nodes that have logged in, but are not checked yet
	closed  bool
}

type login struct {
	conn      server.ClientAuthentication
	connected func() // may be nil
	outdated  func() bool
}

// NewGuard returns the guard of a server, which must log through it.
func NewGuard(srv *server.Server) *Guard {
	return &Guard{Logger: srv.Logger(), srv: srv, pending: map[uint64]login{}}
}

// Enter is called at a leaf node's login, and reports whether it may go on. The server lists a link only after its
// handshake, so a revision of users misses it until then. It is closed at that point if outdated reports one.
func (g *Guard) Enter(c server.ClientAuthentication, client accounts.Client, outdated func() bool) bool {
	natsx.FreezeLeafInfo(c)
	id := c.GetID()
	connected := g.srv.GetLeafNode(id) != nil // refuse a second CONNECT, which could change the link's cluster name
	entered := login{conn: c, outdated: outdated}
	if onLogin := g.onLogin.Load(); onLogin != nil {
		entered.connected = (*onLogin)(c, client)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || connected {
		return false
	}
	g.pending[id] = entered
	time.AfterFunc(handshakeMax, func() { g.take(id) })
	return true
}

func (g *Guard) take(id uint64) login {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer delete(g.pending, id)
	return g.pending[id]
}

// Noticef implements server.Logger.
func (g *Guard) Noticef(format string, v ...any) {
	if id, ok := natsx.LeafConnected(format); ok {
		if entered := g.take(id); entered.conn != nil && !g.check(entered) {
			// Disconnect on another goroutine, because disconnecting writes to the log, and the server now holds its logger's
			// lock. The call fails only if the leaf node has left.
			go func() { _ = g.srv.DisconnectClientByID(id) }()
		}
	}
	g.Logger.Noticef(format, v...)
}

// check reports whether a link may stay after its handshake.
func (g *Guard) check(entered login) bool {
	if entered.connected != nil {
		entered.connected()
	}
	return !entered.outdated()
}

// Close refuses further leaf nodes, and waits up to one second until those that have logged in are checked. It must be called
// before lame duck mode, because in that mode the server ends a handshake without logging the notice that triggers the check.
func (g *Guard) Close() {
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
