package natsbus

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The load has clients alone among its connections, and what each subscriber got.
func TestLoad(t *testing.T) {
	t.Parallel()
	a := startClient(t, clientConfig("a", "127.0.0.1:0"))
	b := startClient(t, clientConfig("b", "", a.RouteAddress()))
	answering := service(t, a)
	mustEventually(t, "a route", func() bool { return a.Load().Routes == 1 && b.Load().Routes == 1 })
	if l := a.Load(); l.Connections != 0 {
		t.Errorf("%d connections before the first client", l.Connections)
	}
	before := a.Load()
	const watchers = 3
	got := make(chan *nats.Msg, watchers)
	for range watchers {
		subscribe(t, dial(t, a), "kvwatch.>", "", func(m *nats.Msg) { got <- m })
	}
	must.OK(t, answering.Publish("kvwatch.a", []byte("12345")))
	for range watchers {
		first(t, got)
	}
	// The server counts a message after it has delivered it.
	mustEventually(t, "the message is counted", func() bool { return a.Load().Received > before.Received })
	l := a.Load()
	if l.Connections != watchers || l.Received-before.Received != 1 || l.Sent-before.Sent != watchers || l.SentBytes-before.SentBytes != 5*watchers || l.SlowConsumers != 0 {
		t.Errorf("%+v, before %+v", l, before)
	}
}
