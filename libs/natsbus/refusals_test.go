package natsbus

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestRefusalsAreReported(t *testing.T) {
	d := users()
	d.set("7", Client{Principal: "7", Allow: []string{"kvwatch.a.>"}})
	b := startClient(t, d.config("a"))
	refusals := make(chan Refusal, 8)
	b.OnRefusal(func(r Refusal) { refusals <- r })
	if err := b.SetRoutes(nil); err != nil { // reloads the server's options
		t.Fatal(err)
	}
	nc := dial(t, b, as("7"), nats.Name(`%s" - Subscription Violation - Subject "other"`), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	const subject = `private.%2E"`
	for _, queue := range []string{"", "workers"} {
		subscribe(t, nc, subject, queue, func(*nats.Msg) {})
	}
	if err := nc.Publish(subject, nil); err != nil {
		t.Fatal(err)
	}
	for _, operation := range []string{"subscribe", "subscribe", "publish"} {
		want := Refusal{Operation: operation, Subject: subject, Address: nc.LocalAddr(), Principal: "7"}
		if got := first(t, refusals); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
