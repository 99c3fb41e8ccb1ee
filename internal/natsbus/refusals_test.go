package natsbus

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRefusalsAreReported(t *testing.T) {
	d := users()
	d.set("7", Client{Principal: "7", Allow: []string{"kvwatch.a.>"}})
	b := startClient(t, d.config("a"))
	refusals := make(chan Refusal, 8)
	b.OnRefusal(func(r Refusal) { refusals <- r })
	must.OK(t, b.SetRoutes(nil)) // reloads the server's options
	nc := dial(t, b, as("7"), nats.Name(`%s" - Subscription Violation - Subject "other"`), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	const subject = `private.%2E"`
	for _, queue := range []string{"", "workers"} {
		subscribe(t, nc, subject, queue, func(*nats.Msg) {})
	}
	must.OK(t, nc.Publish(subject, nil))
	for _, operation := range []string{"subscribe", "subscribe", "publish"} {
		want := Refusal{Operation: operation, Subject: subject, Address: nc.LocalAddr(), Principal: "7"}
		if got := first(t, refusals); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
