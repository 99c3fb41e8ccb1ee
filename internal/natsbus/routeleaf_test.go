package natsbus

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
)

// A leaf node may send more than a client, which must not end the route and so all watches.
func TestLocalRouteTakesLargeLeafMessages(t *testing.T) {
	const subject, size = "$JS.kvorum.API.INFO", 2*api.MaxPayloadBytes + 1
	_, b := bystander(t, false)
	got := recorder{make(chan RouteMsg, 1), make(chan string, 1), t.Context().Done()}
	r, err := b.OpenRoute(t.Context(), []string{subject}, func(*LocalRoute) RouteHandler { return got })
	must.OK(t, err)
	defer r.Close()
	srv := natstest.Start(t, &server.Options{MaxPayload: leafs.InboundBytesMax, LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf)})
	mustEventually(t, "the link", func() bool { return srv.GlobalAccount().SubscriptionInterest(subject) })
	nc := connect.NATS(t, srv.ClientURL())
	must.OK(t, nc.Publish(subject, make([]byte, size)))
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
