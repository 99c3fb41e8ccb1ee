package etcd

import (
	"maps"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A health check asks the gateway's node and the leader, and never another node, which may hang.
func TestHealthAsksNoOtherFollower(t *testing.T) {
	ctx, nodes := testContext(t), newFakeNodes(t)
	c := mustconnect.Client(t, nodes.url)
	st := &store{client: c, node: "node-3"}
	if reason := unhealthy(ctx, st, nil, false); reason != "" {
		t.Fatal(reason)
	}
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	if got := slices.Sorted(maps.Keys(nodes.statusSubjects)); !slices.Equal(got, []string{api.SubjectStatus + ".node-2", api.SubjectStatus + ".node-3"}) {
		t.Errorf("it asks %q", got)
	}
}

// Behind a hub, the gateway has no node of its own, and a request for any node can go to one that hangs.
func TestStatusBehindHubNamesNodes(t *testing.T) {
	url, nc := fakeBus(t)
	for subject, node := range map[string]string{api.SubjectStatus: "any", api.SubjectStatus + ".hung": "", api.SubjectStatus + ".healthy": "healthy"} {
		_, err := nc.Subscribe(subject, func(m *nats.Msg) {
			if node != "" {
				respond(t, m, &kvpb.StatusResponse{Node: node})
			}
		})
		must.OK(t, err)
	}
	must.OK(t, nc.Flush())
	ctx := testContext(t)
	c := mustconnect.Client(t, url)
	st := &store{client: c}
	st.learn(1, []*kvpb.Member{{Name: "hung", Id: 1}, {Name: "healthy", Id: 2}})
	for { // a busy machine can make the healthy node late
		n, err := st.status(ctx, "")
		must.OK(t, err)
		if n.Node == "healthy" {
			return
		}
	}
}
