package etcd

import (
	"maps"
	"slices"
	"testing"

	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// A health check asks the gateway's node and the leader, and never another node, which may hang.
func TestHealthAsksNoOtherFollower(t *testing.T) {
	ctx, nodes := testContext(t), newFakeNodes(t)
	c := mustconnect.Client(t, nodes.url)
	st := &upstream.Store{Client: c, Node: "node-3"}
	if reason := unhealthy(ctx, st, nil, false); reason != "" {
		t.Fatal(reason)
	}
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	if got := slices.Sorted(maps.Keys(nodes.statusSubjects)); !slices.Equal(got, []string{api.SubjectStatus + ".node-2", api.SubjectStatus + ".node-3"}) {
		t.Errorf("it asks %q", got)
	}
}
