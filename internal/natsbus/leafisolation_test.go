package natsbus

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A leaf node's KeyValue requests reach the local route, and no other leaf node of its user, at any server.
func TestKeyValueRequestsOfOtherLeafNodes(t *testing.T) {
	const request, last = "$JS.kvorum.API.INFO", "kvwatch.db.last"
	const want = last + " "
	for _, user := range []string{"7", ""} {
		t.Run(fmt.Sprintf("user=%q", user), func(t *testing.T) {
			d := users("7")
			d.set("7", Client{Principal: "7", Since: 1, Allow: []string{last}})
			start := func(name string, routes ...string) *ClientBus {
				cfg := d.config(name, routes...)
				if user == "" {
					cfg.Login = nil
				}
				cfg.Doors.Leaf = harness.FreePorts(t, 1)[0]
				return startClient(t, cfg)
			}
			a := start("a")
			b := start("b", a.RouteAddress())
			mirror(t, a)
			got := recorder{make(chan RouteMsg, 1), make(chan string, 1), t.Context().Done()}
			r := must.In(t).Get(a.OpenRoute(t.Context(), []string{request}, func(*LocalRoute) RouteHandler { return got }))
			defer r.Close()

			// An answer shows that a has processed all that the leaf node has sent before.
			roundTrip := func(nc *nats.Conn) {
				mustEventually(t, "an answer", func() bool { return must.Err(nc.Request("kv.get.x", nil, time.Second)) == nil })
			}
			sender := far(t, a, user, nil)
			roundTrip(sender)
			heard := map[string]chan *nats.Msg{}
			for _, bus := range []*ClientBus{a, b} {
				nc, messages := far(t, bus, user, nil), make(chan *nats.Msg, 10)
				listen(t, nc, "$JS.kvorum.API.>", "", messages)
				listen(t, nc, last, "", messages)
				roundTrip(nc)
				heard[bus.cfg.Name] = messages
			}

			must.OK(t, sender.PublishRequest(request, "_INBOX.sender", nil))
			if m := first(t, got.messages); m.Subject != request || m.Reply != "_INBOX.sender" {
				t.Errorf("the local route got %+v", m)
			}
			roundTrip(sender)
			must.OK(t, service(t, a).Publish(last, nil))
			for name, messages := range heard {
				if subjects := until(t, messages); subjects != want {
					t.Errorf("a leaf node of server %s got %q, want %q", name, subjects, want)
				}
			}
		})
	}
}
