package natsbus

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// backlogged answers requests, counts plain messages, and reports the backlog that a test sets.
type backlogged struct {
	route        *LocalRoute
	plain, bytes atomic.Int64
}

func (*backlogged) Interest(string, string, bool) {}
func (h *backlogged) Backlog() int64              { return h.bytes.Load() }

func (h *backlogged) Message(m *RouteMsg) {
	if m.Reply == "" {
		h.plain.Add(1)
		return
	}
	h.route.Send(&Outgoing{Account: m.Account, Inbox: m.Reply})
}

func openBacklogged(t *testing.T, b *ClientBus, subject string) *backlogged {
	h := new(backlogged)
	h.bytes.Store(localroute.QueueBytes())
	r := must.In(t).Get(b.OpenRoute(t.Context(), []string{subject}, func(r *LocalRoute) RouteHandler {
		h.route = r
		return h
	}))
	t.Cleanup(r.Close)
	return h
}

func anyPaused(b *ClientBus) bool {
	return slices.ContainsFunc(b.Connections(), func(c Connection) bool { return c.Backlogged })
}

// A backlog pauses a publisher, however slow it is, but no client that waits for its replies.
func TestBacklogPausesPublishers(t *testing.T) {
	for name, c := range map[string]struct {
		secure     bool
		size, most int64
	}{"small": {false, 5, 40}, "small with TLS": {true, 5, 40}, "large": {false, 20_000, 1}, "large with TLS": {true, 20_000, 1}} {
		t.Run(name, func(t *testing.T) {
			cfg, opts := clientConfig("a", "127.0.0.1:0"), []nats.Option{nats.Timeout(waittest.Timeout)}
			if c.secure {
				w := testkit.NewWorld(t)
				cfg.TLS = must.In(t).Get(w.Source(certs.Node, "a").ServerConfig())
				opts = append(opts, nats.Secure(w.Source(certs.User, "u").ClientConfig()))
			}
			b := startClient(t, cfg)
			h := openBacklogged(t, b, "$KV.>")
			publisher, neighbour, value := dial(t, b, opts...), dial(t, b, opts...), make([]byte, c.size)
			var sent int64
			for !anyPaused(b) {
				if sent++; sent > c.most {
					t.Fatal("the publisher is not paused")
				}
				must.OK(t, publisher.Publish("$KV.b.k", value))
				waittest.Until(t, "the message or a pause", func() bool { return h.plain.Load() == sent || anyPaused(b) })
			}
			must.OK(t, publisher.Publish("$KV.b.k", value))
			for range 100 {
				must.In(t).Get(neighbour.Request("$KV.b.k", value, waittest.Timeout))
			}
			if h.plain.Load() > sent {
				t.Error("the paused publisher was read")
			}
			h.bytes.Store(0)
			waittest.Until(t, "all messages", func() bool { return h.plain.Load() == sent+1 })
		})
	}
}

func TestBacklogPausesLeafLinks(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the pause must begin without an idle processor
	const subject = "$JS.kvorum.API.$KV.b.k"
	_, b := bystander(t, false)
	h := openBacklogged(t, b, subject)
	hub := natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf)})
	waittest.Until(t, "the link", func() bool { return hub.GlobalAccount().SubscriptionInterest(subject) })
	nc, sent := connect.NATS(t, hub.ClientURL()), int64(0)
	waittest.Until(t, "a pause", func() bool {
		must.OK(t, nc.Publish(subject, nil))
		sent++
		return anyPaused(b) && sent > h.plain.Load()+50
	})
	h.bytes.Store(0)
	waittest.Until(t, "all messages", func() bool { return h.plain.Load() == sent })
}

// The hub's PINGs wait behind the unread writes, which would be lost if it closed the link.
func TestPausedLeafLinkOutlastsTheHubsPings(t *testing.T) {
	t.Parallel()
	const subject = "$JS.kvorum.API.$KV.b.k"
	_, b := bystander(t, false)
	h := openBacklogged(t, b, subject)
	hub := natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf), PingInterval: time.Second, MaxPingsOut: 4})
	waittest.Until(t, "the link", func() bool { return hub.GlobalAccount().SubscriptionInterest(subject) })
	link := must.In(t).Get(hub.Leafz(nil)).Leafs[0].ID
	nc, sent := connect.NATS(t, hub.ClientURL()), int64(0)
	waittest.Until(t, "a pause", func() bool {
		must.OK(t, nc.Publish(subject, nil))
		sent++
		return anyPaused(b) && sent > h.plain.Load()+50
	})
	waittest.Until(t, "the end of the longest pause", func() bool { return !anyPaused(b) })
	h.bytes.Store(0)
	if hub.GetLeafNode(link) == nil {
		t.Fatal("the hub has closed the link")
	}
	waittest.Until(t, "all messages", func() bool { return h.plain.Load() == sent })
}

func TestKeepAliveEndsWithTheLink(t *testing.T) {
	_, b := bystander(t, false)
	srv := b.server.NATS
	hub := natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf)})
	waittest.Until(t, "the link", func() bool { return srv.NumLeafNodes() == 1 })
	link := srv.GetLeafNode(must.In(t).Get(srv.Leafz(nil)).Leafs[0].ID)
	if !natsx.KeepAlive(link) {
		t.Fatal("an open link counts as closed")
	}
	hub.Shutdown()
	waittest.Until(t, "a closed link", func() bool { return !natsx.KeepAlive(link) })
}

// startInDebt returns a server at which every principal is in debt, and whether that debt is critical.
func startInDebt(t *testing.T, subject string) (*ClientBus, *backlogged, *atomic.Bool) {
	_, b := bystander(t, false)
	h, critical := openBacklogged(t, b, subject), new(atomic.Bool)
	h.bytes.Store(0)
	b.PacePlainWrites(func(string) (time.Time, bool) { return time.Now().Add(time.Hour), critical.Load() })
	return b, h, critical
}

func TestStopReadsPublishersInDebt(t *testing.T) {
	t.Parallel()
	const subject, burst = "$KV.b.k", 1000
	b, h, _ := startInDebt(t, "$KV.>")
	publisher, sent := dial(t, b), int64(0)
	for !anyPaused(b) {
		must.OK(t, publisher.Publish(subject, nil))
		sent++
		waittest.Until(t, "the message or a pause", func() bool { return h.plain.Load() == sent || anyPaused(b) })
	}
	for range burst {
		must.OK(t, publisher.Publish(subject, nil))
	}
	publisher.Close()
	ctx := waittest.Context(t)
	b.AwaitPlainWrites(ctx)
	must.OK(t, ctx.Err())
	must.Equal(t, b.logins.Connections.Publishers.CatchingUp(), false)
	waittest.Until(t, "all messages", func() bool { return h.plain.Load() == sent+burst })
}

// A pause would delay the renewals of all clients behind the link. So it is only for a debt that is about to lose writes.
func TestOnlyCriticalDebtPausesLeafLinks(t *testing.T) {
	t.Parallel()
	const subject = "$JS.kvorum.API.$KV.b.k"
	b, h, critical := startInDebt(t, subject)
	hub := natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(b.cfg.Doors.Leaf)})
	waittest.Until(t, "the link", func() bool { return hub.GlobalAccount().SubscriptionInterest(subject) })
	nc, sent := connect.NATS(t, hub.ClientURL()), int64(0)
	for ; sent < 100; sent++ {
		must.OK(t, nc.Publish(subject, nil))
		must.In(t).Get(nc.Request(subject, nil, waittest.Timeout))
		must.Equal(t, anyPaused(b), false)
	}
	critical.Store(true)
	waittest.Until(t, "a pause", func() bool {
		must.OK(t, nc.Publish(subject, nil))
		sent++
		return anyPaused(b) && sent > h.plain.Load()+50
	})
	critical.Store(false)
	waittest.Until(t, "all messages", func() bool { return h.plain.Load() == sent })
}
