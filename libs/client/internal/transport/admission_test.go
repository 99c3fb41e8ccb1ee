package transport

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// nodeFunc is a node in this process.
type nodeFunc func(*nats.Msg) *nats.Msg

func (f nodeFunc) Answer(_ context.Context, m *nats.Msg, _ <-chan time.Time) (*nats.Msg, error) {
	return f(m), nil
}

// atNode runs a test in virtual time.
func atNode(t *testing.T, node nodeFunc, test func(*testing.T, *Conn)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, newConn(&link{ctx: t.Context(), closed: t.Context()}, Config{Node: node, Timeout: 10 * time.Second}))
	})
}

func succeed(*nats.Msg) *nats.Msg { return &nats.Msg{} }

func send(ctx context.Context, c *Conn, subject string, size int) error {
	return must.Err(c.Do(ctx, Request{Subject: subject + "k", Header: nats.Header{}, Body: make([]byte, size), Write: subject != api.SubjectGet}))
}

func TestCallsInFlightAreBounded(t *testing.T) {
	atNode(t, succeed, func(t *testing.T, c *Conn) {
		for range inFlightMax - 1 {
			c.writes.slots <- struct{}{}
		}
		for range 2 { // the last slot is released
			must.OK(t, send(t.Context(), c, api.SubjectPut, 0))
		}
		c.writes.slots <- struct{}{}
		if err := send(t.Context(), c, api.SubjectPut, 0); api.KindOf(err) != api.KindOverloaded || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a slot: %v", err)
		}
		must.OK(t, send(t.Context(), c, api.SubjectGet, 0))
		must.OK(t, send(t.Context(), c, api.SubjectUnlock, 0))
		must.OK(t, send(fair.NewCall(t.Context(), "of a gateway"), c, api.SubjectPut, 0))
	})
}

// A large request needs a slot, which it frees again. A small one needs none.
func TestLargeRequestsWait(t *testing.T) {
	atNode(t, succeed, func(t *testing.T, c *Conn) {
		for range largeRequestsMax + 1 {
			must.OK(t, send(t.Context(), c, api.SubjectPut, largeRequestBytes+1))
		}
		for range largeRequestsMax {
			c.large.Enter(t.Context(), fair.Sender{}, 1)
		}
		if err := send(t.Context(), c, api.SubjectPut, largeRequestBytes+1); api.KindOf(err) != api.KindOverloaded {
			t.Errorf("without a slot: %v", err)
		}
		must.OK(t, send(fair.NewCall(t.Context(), "another client of a gateway"), c, api.SubjectPut, largeRequestBytes+1))
		must.OK(t, send(t.Context(), c, api.SubjectPut, largeRequestBytes))
	})
}
