package client

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// refusing is a node that answers only for its status.
type refusing struct {
	status *kvpb.StatusResponse
}

func (n *refusing) Answer(_ context.Context, m *nats.Msg, _ <-chan time.Time) (*nats.Msg, error) {
	if m.Subject != api.SubjectStatus {
		e := api.Errorf(api.KindBadRequest, "unknown fields")
		return &nats.Msg{Header: e.Header(), Data: e.Body()}, nil
	}
	body, err := proto.Marshal(n.status)
	return &nats.Msg{Data: body}, err
}

func TestRefusalsOfOlderNodesAreUnavailable(t *testing.T) {
	for version, want := range map[uint64]api.Kind{sharingVersion - 1: api.KindUnavailable, sharingVersion: api.KindBadRequest} {
		c := clientOf(t, &refusing{status: &kvpb.StatusResponse{Leader: "a", ClusterVersion: version}})
		_, limit := c.ChangeUsers(t.Context(), SetLimits("app", nil))
		_, set := c.SetQuota(t.Context(), "a", QuotaAmounts{Keys: 1})
		_, list := c.Quotas(t.Context())
		_, clients := c.Clients(t.Context(), nil)
		silent := api.Errorf(api.KindTimeout, "no answer (last known cause: %v)", api.Errorf(api.KindNoLeader, "no leader"))
		if err := c.orTooOld(t.Context(), silent, "a quota"); (api.KindOf(err) == api.KindUnavailable) != (version < sharingVersion) {
			t.Errorf("version %d: %v", version, err)
		}
		for i, err := range []error{limit, set, list, clients, c.RemoveQuota(t.Context(), "a"), c.Disconnect(t.Context(), "a:1")} {
			if api.KindOf(err) != want {
				t.Errorf("version %d, request %d: %v, want %s", version, i, err, want)
			}
		}
	}
}
