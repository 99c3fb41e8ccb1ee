package natsbus

import (
	"math"

	"github.com/nats-io/nats-server/v2/server"
)

// Connection is a network connection of a client or a leaf node.
type Connection struct {
	ID   uint64
	Host string // the remote IP address
	Name string // chosen by the client; the server name of a leaf node
	// Backlogged says that the server has stopped reading it while writes without a reply subject wait. Closing it would
	// lose any such writes in its socket, and nobody would know.
	Backlogged bool
}

// Connections lists the clients and leaf nodes of this server, except for in-process clients.
func (b *ClientBus) Connections() (all []Connection) {
	backlogged := b.logins.plainBacklog() > 0
	// Connz and Leafz fail only for invalid options.
	if clients, err := b.server.NATS.Connz(&server.ConnzOptions{Limit: math.MaxInt}); err == nil {
		for _, c := range clients.Conns {
			if c.IP != "" {
				all = append(all, Connection{c.Cid, c.IP, c.Name, b.logins.publishers.Paused(c.Cid) || backlogged && b.logins.owners.Paused(c.Cid)})
			}
		}
	}
	if links, err := b.server.NATS.Leafz(nil); err == nil {
		for _, l := range links.Leafs {
			all = append(all, Connection{l.ID, l.IP, l.Name, b.logins.publishers.Paused(l.ID)})
		}
	}
	return all
}

// Disconnect closes a connection, if it still exists, without an error message: the client
// reconnects as after a network failure.
func (b *ClientBus) Disconnect(id uint64) {
	if b.logins.publishers.Paused(id) {
		b.server.NATS.Warnf("closing a paused publisher: the KeyValue writes in its socket are lost")
	}
	_ = b.server.NATS.DisconnectClientByID(id)
}

// NotifyLameDuck advises a client to use another server, and leaves its connection open. It
// does nothing if the client has left or has not completed its handshake.
func (b *ClientBus) NotifyLameDuck(id uint64) { _ = b.server.NATS.LDMClientByID(id) }
