package client

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
)

// briefly returns a context that ends before a range is due for its first ping.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestShortDeadlinesLeaveAHungServer(t *testing.T) {
	t.Parallel()
	c, line := newBus(t).behind(relay.Link{})
	line.Hang()
	waittest.Until(t, "a new connection", func() bool {
		return must.Err(c.Range(briefly(t), client.All())) != nil && c.Conn().Stats().Reconnects > 0
	})
}

// stallingDialer stops dialing once stall is set, until ctx ends. nats.go holds its lock meanwhile.
type stallingDialer struct {
	ctx            context.Context
	stall, stalled atomic.Bool
}

func (d *stallingDialer) Dial(network, address string) (net.Conn, error) {
	if d.stall.Load() {
		d.stalled.Store(true)
		<-d.ctx.Done()
	}
	return new(net.Dialer).DialContext(d.ctx, network, address)
}

func TestDeadlineEndsACallDuringAHandshake(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(deadline(t))
	defer cancel()
	b, d := newBus(t), &stallingDialer{ctx: ctx}
	b.serve("kv.put.a", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
	c, line := b.behind(relay.Link{}, client.NATS(nats.SetCustomDialer(d)))
	must.OK(t, must.Err(c.Put(deadline(t), "/a", nil)))
	d.stall.Store(true)
	line.SetCut(true)
	waittest.Until(t, "a handshake", d.stalled.Load)
	for _, err := range []error{must.Err(c.Put(briefly(t), "/a", nil)), must.Err(c.Snapshot(briefly(t), client.All()))} {
		if !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			t.Errorf("got %v, want unavailable before the handshake ends (%v)", err, ctx.Err())
		}
	}
}

// From the buffer, it could be sent long after its call has ended and its message id is forgotten.
func TestWriteStaysOutOfTheReconnectBuffer(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	puts := b.serve("kv.put.*", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
	line := relay.Start(t, b.server.Addr().String(), relay.Link{})
	nc := must.In(t).Get(nats.Connect(line.Address, nats.Timeout(time.Minute), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond)))
	defer nc.Close()
	c := client.New(nc)
	must.OK(t, must.Err(c.Put(deadline(t), "/before", nil)))
	line.SetCut(true)
	waittest.Until(t, "the connection to break", nc.IsReconnecting)
	if _, err := c.Put(briefly(t), "/during", nil); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("got %v, want unavailable", err)
	}
	line.SetCut(false)
	must.OK(t, must.Err(c.Put(deadline(t), "/after", nil)))
	for _, m := range puts.all() {
		if m.Subject == "kv.put.during" {
			t.Error("a write was sent after its call had ended")
		}
	}
}
