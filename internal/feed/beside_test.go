package feed

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/feed/feedstate"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A leader that hangs holds up nobody: another node is asked beside it, and
// whoever answers first is heard.
func TestBeside(t *testing.T) {
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "node-1", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret-of-the-tests"})
	must.OK(t, err)
	defer bus.Close()
	nc, err := bus.Internal()
	must.OK(t, err)
	refusal := api.Errorf(api.KindUnavailable, "stopping")
	answers := func(node string) func(*nats.Msg) {
		return func(m *nats.Msg) {
			body, err := proto.Marshal(&kvpb.FeedResponse{Node: node})
			if err != nil {
				t.Error(err)
			}
			_ = m.Respond(body)
		}
	}
	refuses := func(m *nats.Msg) { _ = m.RespondMsg(&nats.Msg{Header: refusal.Header(), Data: refusal.Body()}) }
	hangs := func(*nats.Msg) {}
	for name, c := range map[string]struct {
		first, second func(*nats.Msg)
		want          string
		kind          api.Kind
	}{
		"the leader hangs":            {hangs, answers("other"), "other", ""},
		"the leader answers":          {answers("leader"), hangs, "leader", ""},
		"the leader refuses":          {refuses, hangs, "", api.KindUnavailable},
		"the other refuses, it waits": {func(m *nats.Msg) { time.AfterFunc(50*time.Millisecond, func() { answers("leader")(m) }) }, refuses, "leader", ""},
	} {
		t.Run(name, func(t *testing.T) {
			at := Subjects{First: "first", Second: "second", Beside: time.Millisecond}
			for subject, handle := range map[string]func(*nats.Msg){at.First: c.first, at.Second: c.second} {
				sub, err := nc.Subscribe(subject, handle)
				must.OK(t, err)
				defer sub.Unsubscribe()
			}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			f := NewFollower(nc, at, api.Position{}, nil)
			page, err := f.ask(ctx, feedstate.Question{First: true, Patience: time.Hour, Request: &kvpb.FeedRequest{}})
			if api.KindOf(err) != c.kind || err == nil && page.Node != c.want {
				t.Errorf("got %v, %v; want an answer of %q", page, err, c.want)
			}
		})
	}
}
