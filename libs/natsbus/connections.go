package natsbus

import "github.com/kvorum/kvorum/libs/natsbus/internal/connections"

type (
	// Connection is a network connection of a client or a leaf node.
	Connection = connections.Connection
	// Traffic is what such a connection has caused since it was opened.
	Traffic = connections.Traffic
	// SilenceCheck finds the dead connections of a principal that has reached a limit.
	SilenceCheck = connections.SilenceCheck
)

// Connections lists the clients and leaf nodes of this server, except for in-process clients.
func (b *ClientBus) Connections() []Connection { return b.logins.Connections.List() }

// Disconnect closes a connection, if it still exists, without an error message: the client
// reconnects as after a network failure.
func (b *ClientBus) Disconnect(id uint64) { b.logins.Connections.Disconnect(id) }

// DisconnectSubscribers closes the connections for which HasSubscribers is true, and returns their number.
func (b *ClientBus) DisconnectSubscribers() (closed int) {
	return b.logins.Connections.DisconnectSubscribers()
}

// NotifyLameDuck advises a client to use another server, and leaves its connection open. It
// does nothing if the client has left or has not completed its handshake.
func (b *ClientBus) NotifyLameDuck(id uint64) { _ = b.server.NATS.LDMClientByID(id) }

// CheckSilence starts a check of a principal's connections, or returns the one that is running. It does not block.
func (b *ClientBus) CheckSilence(principal string) SilenceCheck {
	return b.logins.Connections.CheckSilence(principal)
}

// OpenGateways returns the sorted addresses of up to 16 connected etcd gateways that listen beyond
// loopback and require neither a client certificate nor a login.
func (b *ClientBus) OpenGateways() []string { return b.logins.Connections.OpenGateways() }

// HasGateway reports whether an etcd gateway is connected to this server.
func (b *ClientBus) HasGateway() bool { return b.logins.Connections.HasGateway() }

// Traffic lists all connections, the oldest first. Watches and Inboxes are only set with
// subscriptions. That takes time in proportion to their number, but does not hold up a connection.
func (b *ClientBus) Traffic(subscriptions bool) []Traffic {
	return b.logins.Connections.Traffic("", subscriptions)
}

// TrafficOf is Traffic for the principals that match, by principal. match must not call the bus.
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

// LimitConnections has the server ask admit about each client of a principal that has logged in.
// open is how many the principal already has on this server, apart from leaf nodes. If admit refuses,
// the server checks the principal's connections (see CheckSilence) and asks again, without those that
// are silent. A client that is refused again gets NATS's error for an account's connection limit.
// admit must not call the bus.
func (b *ClientBus) LimitConnections(admit func(principal string, open int) bool) {
	b.logins.LimitConnections(admit)
}

// OnConnectionLimit has the server tell f the principal of each client that it refuses for LimitConnections.
func (b *ClientBus) OnConnectionLimit(f func(principal string)) { b.logins.OnConnectionLimit(f) }
