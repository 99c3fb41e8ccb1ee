package natsbus

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// While the backlog cannot be measured, large messages stay in their sockets and small ones pass.
// Afterwards all arrive whole.
func TestLargeMessagesWaitInTheirSockets(t *testing.T) {
	const clients, size = 40, 1 << 20
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS ", secure), func(t *testing.T) {
			cfg, opts := clientConfig("a", "127.0.0.1:0"), []nats.Option{nats.Timeout(waittest.Timeout)}
			if secure {
				w := testkit.NewWorld(t)
				cfg.TLS = must.In(t).Get(w.Source(certs.Node, "a").ServerConfig())
				opts = append(opts, nats.Secure(w.Source(certs.User, "u").ClientConfig()))
			}
			b := startClient(t, cfg)
			var measuring atomic.Bool
			measured := make(chan struct{})
			b.logins.Uploads = connections.NewUploads(32<<20, func() int64 {
				measuring.Store(true)
				<-measured
				return 0
			})
			inside, large := service(t, b), make(chan *nats.Msg, clients)
			must.In(t).Get(inside.ChanSubscribe("kv.put.large", large))
			subscribe(t, inside, "kv.put.small", "", func(m *nats.Msg) { m.Respond(nil) })
			value := bytes.Repeat([]byte("0123456"), size/7)
			for range clients {
				go dial(t, b, opts...).Publish("kv.put.large", value)
			}
			mustEventually(t, "a check of the backlog", measuring.Load)
			must.In(t).Get(dial(t, b, opts...).Request("kv.put.small", nil, waittest.Timeout))
			if len(large) > 4 {
				t.Errorf("%d large messages were read", len(large))
			}
			close(measured)
			for range clients {
				if !bytes.Equal(first(t, large).Data, value) {
					t.Fatal("a message has changed")
				}
			}
		})
	}
}

// Other messages to a connection are no reply. So with room for one request, each follows the reply to the last.
func TestLargeRequestKeepsItsTurnUntilItsReply(t *testing.T) {
	const clients, size = 8, 100_000
	b := startClient(t, clientConfig("a", "127.0.0.1:0"))
	b.logins.Uploads = connections.NewUploads(size, func() int64 { return 0 })
	inside, large, neighbour := service(t, b), make(chan *nats.Msg, clients), dial(t, b)
	must.In(t).Get(inside.ChanSubscribe("kv.put.large", large))
	subscribe(t, inside, "kv.put.small", "", func(m *nats.Msg) {
		inside.Publish("kvwatch.small", nil)
		m.Respond(nil)
	})
	for range clients {
		nc := dial(t, b)
		subscribe(t, nc, "kvwatch.small", "", func(*nats.Msg) {})
		go nc.Request("kv.put.large", make([]byte, size), waittest.Timeout)
	}
	for range clients {
		m := first(t, large)
		for range 50 {
			must.In(t).Get(neighbour.Request("kv.put.small", nil, waittest.Timeout))
		}
		if len(large) > 1 { // one turn may have timed out
			t.Fatalf("%d more requests were read before the reply", len(large))
		}
		must.OK(t, m.Respond(nil))
	}
}
