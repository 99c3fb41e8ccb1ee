package natsbus

import "github.com/kvorum/kvorum/internal/natsbus/internal/embedded"

// Load describes how busy a bus's NATS server is. Its counters start when the server starts.
type Load = embedded.Load

// Load returns the load of the client bus's server. The count of connections excludes this process's own.
func (b *ClientBus) Load() Load {
	l := b.server.Load()
	l.Routes = b.Routes()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, nc := range b.conns {
		if nc.IsConnected() {
			l.Connections--
		}
	}
	return l
}

// SlowClients counts how often a client was a slow consumer. A client that stops reading is disconnected.
func (b *ClientBus) SlowClients() uint64 { return b.server.NATS.NumSlowConsumersClients() }
