package client

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// behind connects a client through a relay.
func (b *bus) behind(link relay.Link, opts ...client.Option) (*client.Client, *relay.Relay) {
	r := relay.Start(b.t, b.server.Addr().String(), link)
	return connect.Client(b.t, r.Address, append(opts, client.GivenServersOnly())...), r
}

func TestLargeValueCrossesASlowLineOnce(t *testing.T) {
	t.Parallel()
	b, value := newBus(t), make([]byte, 1<<20)
	b.serve("kv.put.a", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
	b.serve("kv.range", func(int, *nats.Msg) *nats.Msg {
		return answers(&kvpb.RangeResponse{Kvs: []*kvpb.KeyValue{{Value: value}}})
	})
	c, line := b.behind(relay.Link{UpBytesPerSecond: 2 * relay.Mbit, DownBytesPerSecond: 1.2 * relay.Mbit})
	must.OK(t, must.Err(c.Put(deadline(t), "/a", value)))
	must.OK(t, must.Err(c.Range(deadline(t), client.All())))
	must.OK(t, c.Conn().FlushWithContext(deadline(t)))
	if up, down := line.Bytes(relay.Up), line.Bytes(relay.Down); max(up, down) > int64(len(value))*13/10 {
		t.Errorf("%d bytes up and %d down", up, down)
	}
}

// The upload would take longer than the test may.
func TestRenewalPassesAnUpload(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve(api.SubjectLeaseKeepAlive, func(int, *nats.Msg) *nats.Msg { return answers(&kvpb.LeaseKeepAliveResponse{}) })
	c, line := b.behind(relay.Link{UpBytesPerSecond: 32 << 10})
	go c.Put(t.Context(), "/a", make([]byte, 7<<20))
	waittest.Until(t, "the upload to begin", func() bool { return line.Bytes(relay.Up) > 4<<10 })
	must.OK(t, c.Call(deadline(t), api.SubjectLeaseKeepAlive, &kvpb.LeaseKeepAliveRequest{}, &kvpb.LeaseKeepAliveResponse{}))
	if n := c.Conn().Stats().Reconnects; n > 0 {
		t.Errorf("the upload was interrupted %d times", n)
	}
}

// Each step of the handshake takes longer than nats.go allows for all of them.
func TestConnectFromFarAway(t *testing.T) {
	t.Parallel()
	c, _ := newBus(t).behind(relay.Link{RoundTrip: time.Second}, client.NATS(nats.Timeout(300*time.Millisecond)))
	must.OK(t, c.Conn().FlushWithContext(deadline(t)))
}

func TestSilentConnectionToTheOnlyServerIsReplaced(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve("kv.put.a", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
	c, line := b.behind(relay.Link{})
	line.Hang()
	must.OK(t, must.Err(c.Put(deadline(t), "/a", nil)))
}

func TestPageGrowsForALargeValue(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	pages := b.serve("kv.range", func(_ int, m *nats.Msg) *nats.Msg {
		if api.ReplyMaxBytes(m.Header) < api.MaxPayloadBytes {
			return fails(api.KindTooLarge)
		}
		return answers(&kvpb.RangeResponse{})
	})
	must.OK(t, must.Err(b.client().Snapshot(deadline(t), client.All())))
	if first := api.ReplyMaxBytes(pages.all()[0].Header); first > 2<<20 {
		t.Errorf("the first page may have %d bytes", first)
	}
	// The node's timeout is twice the repeat interval, which has 2 s for each MiB of the reply.
	all := pages.all()
	timeout, err := time.ParseDuration(all[len(all)-1].Header.Get(api.HeaderTimeout))
	if err != nil || timeout < 2*4*2*time.Second {
		t.Errorf("the page of more than 4 MiB has a timeout of %v (%v)", timeout, err)
	}
}
