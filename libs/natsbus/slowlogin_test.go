package natsbus

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// Both the round trip and the check take longer than the two seconds of the server's own defaults.
func TestSlowLogin(t *testing.T) {
	t.Parallel()
	const slow = 2500 * time.Millisecond
	b := must.Get(StartClient(ClientConfig{
		Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "c", Secret: "swordfish", ElectionTimeout: time.Minute,
		Login: func(Credentials) (Client, error) {
			time.Sleep(slow)
			return Client{}, nil
		},
	}))
	defer b.Close()
	r := relay.Start(t, b.server.srv.Addr().String(), relay.Link{RoundTrip: slow})
	nc, err := nats.Connect(r.Address, nats.UserInfo("user", "password"), nats.Timeout(patience))
	must.OK(t, err)
	nc.Close()
}
