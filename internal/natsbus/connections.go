package natsbus

import "github.com/kvorum/kvorum/internal/natsbus/internal/connections"

type (
	// Connection is a network connection of a client or a leaf node.
	Connection = connections.Connection
	// Traffic counts the messages and bytes of a connection since it was opened.
	Traffic = connections.Traffic
	// SilenceCheck finds the dead connections of a principal (a client identity) that has reached one of its limits.
	SilenceCheck = connections.SilenceCheck
)

// Connections lists the clients and leaf nodes of this server, except for in-process clients.
func (b *ClientBus) Connections() []Connection { return b.logins.Connections.List() }

// CredentialsOf returns what a connection has presented when it logged in, and whether it is still open.
func (b *ClientBus) CredentialsOf(id uint64) (Credentials, bool) { return b.logins.CredentialsOf(id) }

// Disconnect closes a connection, if it still exists, without an error message: the client
// reconnects as after a network failure.
func (b *ClientBus) Disconnect(id uint64) { b.logins.Connections.Disconnect(id) }

// DisconnectSubscribers closes the connections that subscribe to the subjects of watches (events, tail messages or progress
// messages), and returns their number.
func (b *ClientBus) DisconnectSubscribers() (closed int) {
	return b.logins.Connections.DisconnectSubscribers()
}

// NotifyLameDuck advises a client to use another server, and leaves its connection open. It
// does nothing if the client has left or has not completed its handshake.
func (b *ClientBus) NotifyLameDuck(id uint64) { _ = b.server.NATS.LDMClientByID(id) }

// CheckSilence starts to search a principal's connections for dead ones, or returns the search that is running. It does not
// block.
func (b *ClientBus) CheckSilence(principal string) SilenceCheck {
	return b.logins.Connections.CheckSilence(principal)
}

// OpenGateways returns the sorted addresses of up to 16 connected etcd gateways that listen beyond
// loopback and require neither a client certificate nor a login.
func (b *ClientBus) OpenGateways() []string { return b.logins.Connections.OpenGateways() }

// HasGateway reports whether an etcd gateway is connected to this server.
func (b *ClientBus) HasGateway() bool { return b.logins.Connections.HasGateway() }

// Traffic lists all connections, the oldest first. The fields Watches and Inboxes are set only if subscriptions is true. Filling
// those fields takes time in proportion to the number of subscriptions, but does not block any connection.
func (b *ClientBus) Traffic(subscriptions bool) []Traffic {
	return b.logins.Connections.Traffic("", subscriptions)
}

// TrafficOf is like Traffic, but lists only the principals for which match is true, grouped by principal. match must not call the
// bus.
func (b *ClientBus) TrafficOf(match func(principal string) bool, subscriptions bool) map[string][]Traffic {
	all := map[string][]Traffic{}
	for _, name := range b.logins.Accounts() {
		principal, _ := AccountPrincipal(name)
		if match(principal) {
			all[principal] = append(all[principal], b.logins.Connections.Traffic(name, subscriptions)...)
		}
	}
	return all
}

// LimitConnections sets the function admit, which decides whether a principal may open another client connection. admit is called
// after each login, and must not call the bus. Its argument open is the number of connections that the principal already has on
// this server, not counting leaf nodes.
//
// If admit refuses, the server pings the principal's connections (see CheckSilence), and calls admit again without counting those
// that did not answer. A client that is refused again gets NATS's error for an account's connection limit.
func (b *ClientBus) LimitConnections(admit func(principal string, open int) bool) {
	b.logins.LimitConnections(admit)
}

// OnConnectionLimit sets a function that is called with the principal of each client that LimitConnections refuses.
func (b *ClientBus) OnConnectionLimit(f func(principal string)) { b.logins.OnConnectionLimit(f) }
