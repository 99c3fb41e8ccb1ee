package logins

import (
	"cmp"
	"fmt"
	"net"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/api"
)

var errNodeFull = api.Errorf(api.KindOverloaded, "the node is near its limit of connections")

// withinShare reports whether a new connection is within the share of the server's connections that its user or program may have
// (see connections.Owners.Admit). If not, it queues an error message for the client. It also installs flow control on a client's
// connection.
func (l *Logins) withinShare(c server.ClientAuthentication, client accounts.Client, proof Credentials) bool {
	if proof.Address == "pipe" { // an in-process connection uses no file descriptor
		return true
	}
	owner, rank := connections.Owner{User: cmp.Or(proof.Proven, client.Name, client.Principal)}, connections.Ordinary
	if proof.Proven != "" {
		rank = connections.Service
	} else if client.Administrator {
		rank = connections.Administrator
	}
	if accounts.Anonymous(client.Principal) || rank != connections.Ordinary {
		owner.Host, _, _ = net.SplitHostPort(proof.Address)
		owner.Name = fmt.Sprintf("%.64s", c.GetOpts().Name)
	}
	if c.Kind() == server.CLIENT {
		l.Uploads.Limit(c, owner, l.Connections.Publishers.Of(c, client.Principal), l.serves)
	}
	return l.Connections.Owners.Admit(l.srv, c, owner, rank, l.Max)
}

// LimitConnections sets the function admit, which decides after each login whether a principal may open another client
// connection. admit must not call the bus.
func (l *Logins) LimitConnections(admit func(principal string, open int) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitConnection = admit
}

// OnConnectionLimit sets a function that is called with the principal of each client that LimitConnections refuses.
func (l *Logins) OnConnectionLimit(f func(principal string)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusedConnection = f
}

var errConnectionLimit = api.Errorf(api.KindOverloaded, "the user has reached its limit of connections")

// withinConnectionLimit reports whether the function from LimitConnections admits a client. The principal's connections whose ids
// are in silent have not answered a ping, and are not counted. l.mu must be locked.
func (l *Logins) withinConnectionLimit(c server.ClientAuthentication, principal string, user *server.User, silent []uint64) bool {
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

// admitWithinLimit calls admit. If the principal's connection limit is reached, it checks for dead connections, and tries once
// more without counting them.
func (l *Logins) admitWithinLimit(c server.ClientAuthentication, client accounts.Client, revision uint64) (bool, error) {
	in, err := l.admit(c, client, revision, nil)
	if err == errConnectionLimit {
		in, err = l.admit(c, client, revision, l.Connections.CheckSilence(client.Principal).Silent())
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
