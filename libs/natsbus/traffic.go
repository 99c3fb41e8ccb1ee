package natsbus

import (
	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// LimitConnections has the server ask admit about each client of a principal that has logged in.
// open is how many the principal already has on this server, apart from leaf nodes. If admit refuses,
// the server checks the principal's connections (see CheckSilence) and asks again, without those that
// are silent. A client that is refused again gets NATS's error for an account's connection limit.
// admit must not call the bus.
func (b *ClientBus) LimitConnections(admit func(principal string, open int) bool) {
	b.logins.mu.Lock()
	defer b.logins.mu.Unlock()
	b.logins.admitConnection = admit
}

// OnConnectionLimit has the server tell f the principal of each client that it refuses for LimitConnections.
func (b *ClientBus) OnConnectionLimit(f func(principal string)) {
	b.logins.mu.Lock()
	defer b.logins.mu.Unlock()
	b.logins.refusedConnection = f
}

var errConnectionLimit = api.Errorf(api.KindOverloaded, "the user has reached its limit of connections")

// withinConnectionLimit reports whether LimitConnections admits a client, if the silent connections
// of its principal do not count. l.mu is locked.
func (l *logins) withinConnectionLimit(c server.ClientAuthentication, principal string, user *server.User, silent []uint64) bool {
	if principal == "" || c.Kind() != server.CLIENT || l.admitConnection == nil {
		return true
	}
	open := user.Account.NumLocalConnections()
	for _, id := range silent {
		if l.srv.GetClient(id) != nil {
			open--
		}
	}
	return l.admitConnection(principal, open)
}

// admitWithinLimit is admit, but checks the principal's connections before it refuses a client for their number.
func (l *logins) admitWithinLimit(c server.ClientAuthentication, client Client, revision uint64) (bool, error) {
	in, err := l.admit(c, client, revision, nil)
	if err == errConnectionLimit {
		in, err = l.admit(c, client, revision, l.conns.CheckSilence(client.Principal).Silent())
	}
	if err == errConnectionLimit {
		natsx.QueueError(c, server.ErrTooManyAccountConnections)
		l.mu.Lock()
		refused := l.refusedConnection
		l.mu.Unlock()
		if refused != nil {
			refused(client.Principal)
		}
	}
	return in, err
}
