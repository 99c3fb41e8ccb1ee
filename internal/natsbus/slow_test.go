package natsbus

import (
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// startImpatient is a server of the client bus that waits for no client longer than d.
func startImpatient(t *testing.T, d time.Duration) *ClientBus {
	t.Helper()
	b := &ClientBus{cfg: clientConfig("a", "127.0.0.1:0")}
	opts, err := b.options("password")
	must.OK(t, err)
	opts.WriteDeadline = d
	b.server, err = embedded.Start(opts, nil, embedded.NewLog(nil, nil), "password", &embedded.Guard{})
	must.OK(t, err)
	b.logins.Open()
	t.Cleanup(b.Close)
	return b
}

// A client whose line takes many write deadlines for its answers gets them all.
func TestSlowLineGetsItsAnswers(t *testing.T) {
	t.Parallel()
	const deadline = 3 * time.Second // for which a busy machine may not stand still
	b := startImpatient(t, deadline)
	page := make([]byte, 4<<20)
	subscribe(t, service(t, b), "kv.list", "", func(m *nats.Msg) { _ = m.Respond(page) })
	const answers = 4
	seconds := 3 * int(deadline/time.Second) // for all of it
	address := harness.SlowLine(t, b.URL()[len("nats://"):], answers*len(page)/seconds)
	lost := make(chan error, 1)
	nc, err := nats.Connect("nats://"+address, nats.NoReconnect(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { lost <- err }))
	must.OK(t, err)
	defer nc.Close()
	inbox := nc.NewInbox()
	got := make(chan int, answers)
	subscribe(t, nc, inbox, "", func(m *nats.Msg) { got <- len(m.Data) })
	for range answers {
		must.OK(t, nc.PublishRequest("kv.list", inbox, nil))
	}
	for i := range answers {
		select {
		case n := <-got:
			if n != len(page) {
				t.Errorf("answer %d has %d bytes", i, n)
			}
		case err := <-lost:
			t.Fatalf("cut off after %d answers: %v", i, err)
		case <-time.After(2 * patience):
			t.Fatalf("no answer after %d", i)
		}
	}
}

// A client that reads nothing any more is cut off, and nobody waits for it meanwhile.
func TestStuckClientIsCutOff(t *testing.T) {
	t.Parallel()
	b := startImpatient(t, 500*time.Millisecond)
	inside := service(t, b)
	page := make([]byte, 4<<20)
	subscribe(t, inside, "kv.list", "", func(m *nats.Msg) { _ = m.Respond(page) })
	subscribe(t, inside, "kv.get.a", "", func(m *nats.Msg) { _ = m.Respond(nil) })
	other := dial(t, b)
	clients := b.server.NATS.NumClients()
	stuck, err := net.Dial("tcp", b.URL()[len("nats://"):])
	must.OK(t, err)
	defer stuck.Close()
	asks := "CONNECT {\"verbose\":false}\r\nSUB answers 1\r\n"
	for range 6 {
		asks += "PUB kv.list answers 0\r\n\r\n"
	}
	must.OK(t, must.Err(stuck.Write([]byte(asks))))
	mustEventually(t, "the stuck client is cut off", func() bool {
		if _, err := other.Request("kv.get.a", nil, patience); err != nil {
			t.Fatalf("another client: %v", err)
		}
		return b.SlowClients() > 0
	})
	mustEventually(t, "its connection is gone", func() bool { return b.server.NATS.NumClients() == clients })
}
