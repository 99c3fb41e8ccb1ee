package natsbus

import "github.com/kvorum/kvorum/libs/natsbus/internal/embedded"

// Load is how busy a server of a bus is. What it counts, it counts since it started.
type Load = embedded.Load

// Load is that of the server that clients connect to. Its connections are those of other
// processes.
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

// SlowClients counts how often a client was a slow consumer. One that stops reading is disconnected.
func (b *ClientBus) SlowClients() uint64 { return b.server.NATS.NumSlowConsumersClients() }
