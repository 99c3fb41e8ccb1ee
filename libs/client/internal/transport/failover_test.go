package transport

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const patience = 3 * time.Minute

// node starts a NATS server without routes, whose node reports a leader, and returns its URL.
func node(t *testing.T, name string, leader func() string) string {
	b := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{Name: name, ClusterName: "kvorum", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", Secret: "secret"}))
	t.Cleanup(b.Close)
	nc := must.In(t).Get(b.Service())
	must.In(t).Get(nc.Subscribe(api.SubjectStatus+"."+name, func(m *nats.Msg) {
		_ = m.Respond(must.In(t).Get(proto.Marshal(&kvpb.StatusResponse{Node: name, Leader: leader(), Members: []*kvpb.Member{{Reachable: true}, {}, {}}})))
	}))
	must.In(t).Get(0, nc.FlushTimeout(patience))
	return b.URL()
}

func always(leader string) func() string { return func() string { return leader } }

func dial(url string) (*nats.Conn, error) { return nats.Connect(url, nats.Timeout(patience)) }

// connect connects to the first URL.
func connect(t *testing.T, urls ...string) (context.Context, *failoverMonitor, *nats.Conn) {
	m := newFailoverMonitor()
	nc := must.In(t).Get(nats.Connect(strings.Join(urls, ","), nats.DontRandomize(), nats.Timeout(patience), m.Option))
	t.Cleanup(nc.Close)
	return waittest.Context(t), m, nc
}

func TestMovesStraightToAServingNode(t *testing.T) {
	for name, leader := range map[string]string{"no leader": "", "no route to the leader": "c"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, m, nc := connect(t, node(t, "a", always(leader)), node(t, "b", always("")), node(t, "c", always("c")))
			for nc.ConnectedServerName() != "c" && ctx.Err() == nil {
				m.resolve(ctx, nc, dial)
			}
			if at, n := nc.ConnectedServerName(), nc.Stats().Reconnects; at != "c" || n != 1 {
				t.Errorf("at %s after %d reconnects, want c after 1", at, n)
			}
		})
	}
}

func TestStaysWhenAnElectionEnds(t *testing.T) {
	t.Parallel()
	var leader atomic.Value
	leader.Store("")
	ctx, m, nc := connect(t,
		node(t, "a", func() string { return leader.Load().(string) }),
		node(t, "b", func() string { leader.Store("a"); return "b" }))
	m.resolve(ctx, nc, dial)
	if n := nc.Stats().Reconnects; n != 0 {
		t.Errorf("%d reconnects", n)
	}
}

func TestNoTargetWithoutAMajority(t *testing.T) {
	t.Parallel()
	ctx, _, nc := connect(t, node(t, "a", always("")), node(t, "b", always("")))
	if target := searchServing(ctx, nc, dial); target != nil {
		t.Errorf("it would move to %s", target.URL)
	}
}
