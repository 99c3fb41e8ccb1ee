package natsbus_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// A client can choose neither its stamp nor, by way of a stamped subject, a principal.
func TestStampCannotBeForged(t *testing.T) {
	bus := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{Name: "one", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret"}))
	defer bus.Close()
	service := must.In(t).Get(bus.Service())
	arrived := must.In(t).Get(service.SubscribeSync(natsbus.Stamped("one", "*") + ">"))
	must.OK(t, service.Flush())
	must.OK(t, bus.StampAt([]string{"kv.put.>"}, "one", "5-7", true))
	nc := must.In(t).Get(nats.Connect(bus.URL(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})))
	defer nc.Close()
	for _, prefix := range []string{natsbus.As("1"), natsbus.Stamped("one", "9-9"), natsbus.Stamped("one", "9-9") + natsbus.As("1"), ""} {
		must.OK(t, nc.Publish(prefix+"kv.put.s.a", nil))
	}
	first := must.In(t).Get(arrived.NextMsgWithContext(waittest.Context(t)))
	if stamp, subject := natsbus.CutStamp(first.Subject); stamp != "5-7" || subject != "kv.put.s.a" {
		t.Errorf("the first request arrives on %s", first.Subject)
	}
}
