package natsbus

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// Both the round trip and the check take longer than the two seconds of the server's own defaults.
func TestSlowLogin(t *testing.T) {
	t.Parallel()
	const slow = 2500 * time.Millisecond
	b := must.In(t).Get(StartClient(ClientConfig{
		Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "c", Secret: "swordfish", ElectionTimeout: time.Minute,
		Login: func(Credentials) (Client, error) {
			time.Sleep(slow)
			return Client{}, nil
		},
	}))
	defer b.Close()
	r := relay.Start(t, b.server.NATS.Addr().String(), relay.Link{RoundTrip: slow})
	nc, err := nats.Connect(r.Address, nats.UserInfo("user", "password"), nats.Timeout(patience))
	must.OK(t, err)
	nc.Close()
}

// A client learns why its login cannot be checked, and a stock client keeps reconnecting until it can be.
func TestDeferredLogin(t *testing.T) {
	t.Parallel()
	var refusals atomic.Int64
	b := must.In(t).Get(StartClient(ClientConfig{
		Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "c", Secret: "swordfish",
		Login: func(Credentials) (Client, error) {
			if refusals.Add(-1) >= 0 {
				return Client{}, api.Errorf(api.KindUnavailable, "no leader")
			}
			return Client{}, nil
		},
	}))
	defer b.Close()
	address := b.server.NATS.Addr().String()
	refusals.Store(1)
	if _, err := nats.Connect(address, nats.Timeout(patience)); err == nil || !strings.Contains(err.Error(), usage.LoginDeferred+"no leader") {
		t.Fatalf("the error is %v", err)
	}
	nc := must.In(t).Get(nats.Connect(address, nats.Timeout(patience), nats.ReconnectWait(time.Millisecond)))
	defer nc.Close()
	refusals.Store(5)
	must.OK(t, nc.ForceReconnect())
	mustEventually(t, "the client has reconnected", func() bool { return refusals.Load() < 0 && nc.IsConnected() })
}
