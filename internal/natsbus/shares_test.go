package natsbus

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
)

func TestLeakedConnectionsLeaveRoom(t *testing.T) {
	var log testkit.LogBuffer
	d := users("8", "system")
	d.set("", Client{})
	d.set("7", Client{Principal: "7", Name: "leaky"})
	d.set("1", Client{Principal: "1", Administrator: true})
	cfg := d.config("a")
	cfg.Logger = log.Logger()
	b := startClient(t, cfg)
	b.logins.Max = 12 * connections.ReservedPart
	open := 0
	leak := func(opts ...nats.Option) (all []*nats.Conn) {
		for {
			nc, err := nats.Connect(b.URL(), append(opts, nats.Timeout(patience), nats.NoReconnect())...)
			if err != nil {
				if !strings.Contains(err.Error(), "maximum connections exceeded") {
					t.Fatal(err)
				}
				mustEventually(t, "the refused connection closes", func() bool { return b.server.NATS.NumClients() <= open })
				return all
			}
			t.Cleanup(nc.Close)
			all, open = append(all, nc), open+1
		}
	}
	mustEventually(t, "no connections", func() bool { return b.server.NATS.NumClients() == 0 })
	first := leak(as("7"))
	got := []int{len(first)}
	for _, o := range []nats.Option{as("8"), nats.Name("leaky"), nats.Name("other"), nats.Name("late"), as("1"), nats.Token(SecretToken("system", cfg.Secret))} {
		got = append(got, len(leak(o)))
	}
	if fmt.Sprint(got) != "[96 3 2 1 0 2 2]" || !log.Contains(`user \"leaky\"`) {
		t.Errorf("the owners get %v connections; the log names the first: %v", got, log.Contains("leaky"))
	}
	for _, nc := range first {
		nc.Close()
	}
	mustEventually(t, "the connections close", func() bool { return b.server.NATS.NumClients() == 10 })
	dial(t, b, as("7"))
}
