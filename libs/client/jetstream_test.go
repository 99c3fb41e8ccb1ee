package client

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// A client stores an event in a stream, and has a direct get send it to the event's subject.
func TestEventsFromJetStreamAreRecognised(t *testing.T) {
	srv := natstest.Start(t, &server.Options{JetStream: true})
	nc := must.In(t).Get(nats.Connect(srv.ClientURL()))
	defer nc.Close()
	must.In(t).Get(must.In(t).Get(nc.JetStream()).AddStream(&nats.StreamConfig{Name: "S", Subjects: []string{"s"}, AllowDirect: true}))
	events := must.In(t).Get(nc.SubscribeSync("kvwatch.a"))
	must.OK(t, nc.Flush())

	// nats.go would not send malformed headers.
	raw := must.In(t).Get(net.Dial("tcp", srv.Addr().String()))
	defer raw.Close()
	must.In(t).Get(bufio.NewReader(raw).ReadString('\n'))
	must.In(t).Get(fmt.Fprint(raw, "CONNECT {\"headers\":true,\"verbose\":false}\r\n"))
	publish := func(subjects, headers string) *nats.Msg {
		block := "NATS/1.0\r\n" + headers + "\r\n"
		must.In(t).Get(fmt.Fprintf(raw, "HPUB %s %d %d\r\n%sv\r\n", subjects, len(block), len(block)+1, block))
		return must.In(t).Get(events.NextMsg(waittest.Timeout))
	}

	const event = "Kv-Event: put\r\nKv-Note: \r\n"
	if fromJetStream(publish("kvwatch.a", event)) {
		t.Error("a real event is ignored")
	}
	var compact strings.Builder
	for i := range 200 {
		fmt.Fprintf(&compact, "H%d:v\n", i)
	}
	for name, headers := range map[string]string{
		"plain": event, "blank line": event + "\r\n", "compact headers": compact.String() + event + "\r\n",
	} {
		publish("s kvwatch.a", headers) // returns the stream's acknowledgement
		must.OK(t, nc.PublishRequest("$JS.API.DIRECT.GET.S.s", "kvwatch.a", nil))
		m := must.In(t).Get(events.NextMsg(waittest.Timeout))
		if m.Header.Get("Kv-Event") != "put" || !fromJetStream(m) {
			t.Errorf("%s: got the headers %v, want a stored event that is ignored", name, m.Header)
		}
	}
}
