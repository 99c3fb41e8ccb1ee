package natsbus

import (
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// A leaf node may send more than a client, which must not end the route and so all watches.
func TestLocalRouteTakesLargeLeafMessages(t *testing.T) {
	const subject, size = "$JS.kvorum.API.INFO", 2*api.MaxPayloadBytes + 1
	_, b := bystander(t, false)
	got := recorder{make(chan RouteMsg, 1), make(chan string, 1)}
	r, err := b.OpenRoute(t.Context(), []string{subject}, func(*LocalRoute) RouteHandler { return got })
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	srv, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true, MaxPayload: leafInboundBytesMax,
		LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{{Host: b.cfg.Doors.Leaf}}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	srv.Start()
	defer srv.Shutdown()
	mustEventually(t, "the link", func() bool { return srv.GlobalAccount().SubscriptionInterest(subject) })
	nc, err := nats.Connect(srv.ClientURL(), nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if err := nc.Publish(subject, make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	select {
	case m := <-got.messages:
		if len(m.Data) != size {
			t.Fatalf("%d bytes arrived", len(m.Data))
		}
	case <-r.Done():
		t.Fatal(r.Err())
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
}
