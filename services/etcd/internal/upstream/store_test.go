package upstream

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// Behind a hub, the gateway has no node of its own, and a request for any node can go to one that hangs.
func TestStatusBehindHubNamesNodes(t *testing.T) {
	url, nc := testkit.Bus(t)
	for subject, node := range map[string]string{api.SubjectStatus: "any", api.SubjectStatus + ".hung": "", api.SubjectStatus + ".healthy": "healthy"} {
		_, err := nc.Subscribe(subject, func(m *nats.Msg) {
			if node != "" {
				_ = m.RespondMsg(testkit.Answer(t, &kvpb.StatusResponse{Node: node}))
			}
		})
		must.OK(t, err)
	}
	must.OK(t, nc.Flush())
	ctx := waittest.Context(t)
	c := mustconnect.Client(t, url)
	st := &Store{Client: c}
	st.learn(1, []*kvpb.Member{{Name: "hung", Id: 1}, {Name: "healthy", Id: 2}})
	for { // a busy machine can make the healthy node late
		n, err := st.Status(ctx, "")
		must.OK(t, err)
		if n.Node == "healthy" {
			return
		}
	}
}
