package subscribers

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// node is a Delivery at revision 1, with a real server. The test takes the place of its state machine and its fan-out.
type node struct {
	*Delivery
	revision, purged atomic.Int64
}

func startNode(t *testing.T, routeTLS *tls.Config) *node { return startNodeOf(t, routeTLS, "") }

// startNodeOf starts a node that has heard of a cluster's UID, but has none of its state.
func startNodeOf(t *testing.T, routeTLS *tls.Config, uid string) *node {
	n, log := &node{}, slog.New(slog.DiscardHandler)
	n.revision.Store(1)
	bus := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{
		Name: "n", ClusterName: "c", Secret: "secret", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", RouteTLS: routeTLS, Logger: log,
	}))
	t.Cleanup(bus.Close)
	n.Delivery = must.In(t).Get(NewDelivery(DeliveryOptions{Name: "n", KnownUID: uid, Clients: bus, Log: log, State: func() *mvcc.Published { return &mvcc.Published{Revision: n.revision.Load(), Purged: n.purged.Load()} }}))
	n.onOffer(&nats.Msg{Data: []byte(`{"fanout":"w"}`)})
	waittest.Run(t, func(ctx context.Context) error { n.keepRoute(ctx); return nil })
	return n
}

func (n *node) subscribe(t *testing.T) *nats.Subscription {
	nc := connect.NATS(t, n.Clients.URL(), nats.NoReconnect())
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.>"))
	_ = nc.Flush() // the subscription shows a closed connection too
	return sub
}

func put(key, value string) delivery.Message {
	m := fanout.Repeated(&kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(key), Value: []byte(value)}})
	return delivery.Message{Subject: m.Subject, Header: delivery.AppendHeader(nil, m.Header), Body: m.Body}
}

// stream delivers a message as the next revision.
func (n *node) stream(m delivery.Message) {
	var poll delivery.Poll
	n.update(func(now fanout.Instant) {
		n.rules.Subscribed(now)
		poll = n.rules.Poll(now, true, false)
	})
	batch := delivery.Batch{Stream: poll.Stream, After: poll.After, Through: api.End(poll.After.Revision + 1)}
	n.onBatch(&nats.Msg{Data: m.Append(batch.Append(nil))})
}

// The node never catches up with its stream. The long keys share a subject.
func TestInsertAtANodeThatStaysBehind(t *testing.T) {
	for _, prefix := range []string{"/", "/" + strings.Repeat("x/", 2*api.MaxSubjectTokens)} {
		n, ctx := startNode(t, nil), waittest.Context(t)
		sub, changed, quiet := n.subscribe(t), prefix+"changed", prefix+"quiet"
		waittest.Until(t, "the route", func() bool { return n.Flush(ctx) == nil })
		n.stream(put("/other", "first"))
		done := make(chan error)
		go func() {
			done <- n.Insert(ctx, "", [][]byte{[]byte(changed), []byte(quiet)}, func(p *mvcc.Published) ([]delivery.Message, error) {
				if p.Revision < 2 {
					return nil, errors.New("the state lacks a delivered event")
				}
				return []delivery.Message{put(changed, "old"), put(quiet, "resent")}, nil
			})
		}()
		waittest.Until(t, "the insertion", func() bool {
			n.sending.Lock()
			defer n.sending.Unlock()
			return len(n.insertions) > 0
		})
		n.stream(put(changed, "new"))
		n.revision.Store(2)
		must.OK(t, <-done)
		for _, want := range []string{"first", "new", "resent"} {
			if got := string(must.In(t).Get(sub.NextMsgWithContext(ctx)).Data); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
}

func TestReportCountsAResend(t *testing.T) {
	n := startNode(t, nil)
	n.Applied(&mvcc.Published{Revision: 9}, nil)
	n.ResendAdvanced(1, api.End(4))
	waittest.Until(t, "the delay", func() bool { return n.Report().GetDelayMillis() > 0 && n.Report().GetRevision() == 4 })
	n.ResendEnded(1)
	if got := n.Report(); got.GetDelayMillis() != 0 || got.GetRevision() != 9 {
		t.Errorf("after the resend: %v", got)
	}
}

func TestNodeWithoutARouteDisconnectsSubscribers(t *testing.T) {
	n := startNode(t, &tls.Config{MinVersion: tls.VersionTLS13}) // it has no certificate
	if m, err := n.subscribe(t).NextMsgWithContext(waittest.Context(t)); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Fatalf("got %v, %v", m, err)
	}
}

// Without a leader, clients are admitted during the replay.
func TestReplaySkipsEventsOnlyUntilClientsAreAdmitted(t *testing.T) {
	n := startNode(t, nil)
	n.Applied(&mvcc.Published{Revision: 5, Unlisted: mvcc.Unlisted{Revision: 4}}, nil)
	n.SkipDowntime(t.Context())
	n.subscribe(t)
	n.Applied(&mvcc.Published{Revision: 6}, []*kvpb.Event{{Kv: &kvpb.KeyValue{Key: []byte("/a"), ModRevision: 6}}})
	if got := n.Position(); got != api.End(5) {
		t.Errorf("the position is %v, want 5", got)
	}
}

func TestOnlyAValueFromBeforeAPurgeDisconnects(t *testing.T) {
	n, ctx := startNode(t, nil), waittest.Context(t)
	sub := n.subscribe(t)
	waittest.Until(t, "the route", func() bool { return n.Flush(ctx) == nil })
	stream := func(revision int64, value string) (*nats.Msg, error) {
		m := fanout.Repeated(&kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte("/a"), Value: []byte(value), ModRevision: revision}})
		n.stream(delivery.Message{Subject: m.Subject, Header: delivery.AppendHeader(nil, m.Header), Body: m.Body})
		return sub.NextMsgWithContext(ctx)
	}
	n.purged.Store(3)
	must.In(t).Get(stream(2, ""))
	must.In(t).Get(stream(3, "harmless"))
	n.purged.Store(5)
	if m, err := stream(4, "purged"); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Fatalf("got %v, %v", m, err)
	}
}

func TestEmptyNodeStartsAtTheLeadersRevision(t *testing.T) {
	for uid, want := range map[string]int64{"ours": 30, "another": 1} {
		n := startNodeOf(t, nil, "ours")
		must.In(t).Get(n.conn.Subscribe(feed.SubjectLeader, func(m *nats.Msg) {
			_ = m.Respond(must.In(t).Get(proto.Marshal(&kvpb.FeedResponse{ClusterUid: uid, Revision: 30})))
		}))
		waittest.Until(t, "the position", func() bool {
			n.SkipDowntime(t.Context())
			return n.Position() == api.End(want)
		})
	}
}

func TestEmptyNodeWithoutALeaderDeliversNoHistory(t *testing.T) {
	n, ctx := startNodeOf(t, nil, "ours"), waittest.Context(t)
	n.SkipDowntime(ctx)
	early := n.subscribe(t)
	waittest.Until(t, "the route", func() bool { return n.Flush(ctx) == nil })
	n.stream(put("/a", "old"))
	n.Restored(&mvcc.Published{Revision: 30})
	must.OK(t, n.Flush(ctx))
	n.Behind = func() bool { return false }
	n.skipCatchUp(ctx)
	if m, err := early.NextMsgWithContext(ctx); !errors.Is(err, nats.ErrConnectionClosed) || n.Position() != api.End(30) {
		t.Fatalf("got %v, %v at %v", m, err, n.Position())
	}
	late := n.subscribe(t)
	n.stream(put("/a", "new"))
	if got := string(must.In(t).Get(late.NextMsgWithContext(ctx)).Data); got != "new" {
		t.Errorf("got %q", got)
	}
}
