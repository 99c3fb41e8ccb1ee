package logins

import (
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// expiries closes connections when their logins expire. Unlike the NATS server's own deadline, it sends no error message. Clients
// would count that message as an authorization error, and stop reconnecting after two of those.
type expiries struct {
	mu     sync.Mutex
	timers map[server.ClientAuthentication]*time.Timer
}

// set replaces the expiry of a connection that has logged in. The zero time means that the login never expires.
func (e *expiries) set(srv *server.Server, c server.ClientAuthentication, expiry time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stop(c)
	if expiry.IsZero() {
		return
	}
	if e.timers == nil {
		e.timers = map[server.ClientAuthentication]*time.Timer{}
	}
	if len(e.timers) > 2*(srv.NumClients()+srv.NumLeafNodes()) { // the server does not report closed connections
		for other := range e.timers {
			if natsx.Socket(other) == nil {
				e.stop(other)
			}
		}
	}
	e.timers[c] = time.AfterFunc(time.Until(expiry), func() {
		if srv.DisconnectClientByID(c.GetID()) == nil {
			return
		}
		if socket := natsx.Socket(c); socket != nil { // a leaf node that the server has not listed yet
			_ = socket.Close()
		}
	})
}

// stop removes a connection's timer, if it has one. e.mu is locked.
func (e *expiries) stop(c server.ClientAuthentication) {
	if timer := e.timers[c]; timer != nil {
		timer.Stop()
		delete(e.timers, c)
	}
}
