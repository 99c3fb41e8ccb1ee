package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Once enabling users is acknowledged, anonymous subscribers get no later event or token, at
// any node or behind a leaf node. Authenticated ones miss nothing.
func TestNothingForAnonymousAfterEnable(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3, Fanouts: 1, Doors: true, OwnUsers: true})
	ctx, admin, leaf := bounded(t), c.Operator(0), natstest.Start(t, &server.Options{LeafNode: natstest.LeafOf(c.Leafs[1])})
	c.Until("the user root", func(ctx context.Context) bool {
		_, err := admin.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "root", Password: "root"}), client.GrantRole("root", "root"))
		return err == nil || api.KindOf(err) == api.KindUserExists
	})
	var conns []*nats.Conn
	var received []chan *nats.Msg
	for _, at := range append([]string{leaf.ClientURL()}, c.URLs...) {
		nc := connect.NATS(t, at, nats.NoReconnect())
		events := make(chan *nats.Msg, 10_000)
		must.OK(t, must.Err(nc.ChanSubscribe(api.SubjectWatch+">", events)))
		c.Until("an event at "+at, func(ctx context.Context) bool {
			_, err := admin.Put(ctx, "/before", nil)
			return err == nil && len(events) > 0
		})
		conns, received = append(conns, nc), append(received, events)
	}

	must.OK(t, must.Err(admin.ChangeUsers(ctx, client.EnableUsers())))
	admin = c.Operator(2)
	must.OK(t, must.Err(admin.Put(ctx, "/after", nil)))
	// This kind of login hashes no password, so it is usually answered before the connection closes.
	if reply, err := conns[1].RequestWithContext(ctx, api.SubjectLogin, []byte(`{"name":"root","certificate":true}`)); err == nil {
		if e := api.ParseError(reply.Header, reply.Data); e == nil || e.Kind == api.KindPermissionDenied {
			t.Errorf("a login was evaluated although all anonymous clients can read the reply: %v", e)
		}
	}

	c.Until("the event in the fan-out", func(ctx context.Context) bool {
		reply, err := admin.Conn().RequestWithContext(ctx, api.SubjectHistory, []byte(`{"since":"1","key":"/after"}`))
		return err == nil && strings.Contains(string(reply.Data), "/after")
	})
	for i, nc := range conns {
		c.Until("the end of anonymous connections", func(context.Context) bool {
			return nc.IsClosed() || i == 0 && leaf.NumLeafNodes() == 0 && nc.Flush() == nil
		})
		for len(received[i]) > 0 {
			if m := <-received[i]; m.Subject != api.SubjectWatch+"before" {
				t.Errorf("the anonymous subscriber at %s got %s", nc.Servers()[0], m.Subject)
			}
		}
	}
}
