package client

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
)

// answering is a node that answers every request.
type answering struct{ here }

func (*answering) Answer(context.Context, *nats.Msg, <-chan time.Time) (*nats.Msg, error) {
	return &nats.Msg{}, nil
}

// A large request needs a slot, which it frees again. A small one needs none.
func TestLargeRequestsWait(t *testing.T) {
	c := &Client{node: &answering{}, timeout: time.Millisecond, link: &link{ctx: t.Context(), closed: t.Context()}, large: fair.NewGate(largeFits)}
	send := func(bytes int) *failure {
		_, f := c.attempt(t.Context(), request{subject: api.SubjectPut + "k", header: nats.Header{}, body: make([]byte, bytes), alone: true}, time.Second)
		return f
	}
	for range largeRequestsMax + 1 {
		if f := send(largeRequestBytes + 1); f != nil {
			t.Fatal(f.err)
		}
	}
	for range largeRequestsMax {
		c.large.Enter(t.Context(), fair.Sender{}, 1)
	}
	if f := send(largeRequestBytes + 1); f == nil || f.sent || f.err.Kind != api.KindOverloaded {
		t.Errorf("without a slot: %+v", f)
	}
	if f := c.awaitTurn(fair.NewCall(t.Context(), "another client of a gateway")); f != nil {
		t.Errorf("behind another sender's requests: %v", f.err)
	}
	if f := send(largeRequestBytes); f != nil {
		t.Error(f.err)
	}
}
