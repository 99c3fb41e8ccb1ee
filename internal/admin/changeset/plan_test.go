package changeset

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// A revert restores a value above the default limit, if the cluster admits it.
func TestClusterDecidesOnOneLargeChange(t *testing.T) {
	c := connect.Client(t, natstest.Start(t, &server.Options{MaxPayload: api.MaxPayloadBytes}).ClientURL())
	put := &kvpb.ResponseOp{Response: &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{Revision: 7}}}
	reply, err := proto.Marshal(&kvpb.TxnResponse{Revision: 7, Succeeded: true, Responses: []*kvpb.ResponseOp{put}})
	must.OK(t, err)
	_, err = c.Conn().Subscribe(api.SubjectTxn, func(m *nats.Msg) { _ = m.Respond(reply) }) // the test fails without it
	must.OK(t, err)

	var written int64
	plan := Plan{Changes: []Change{{To: &client.KeyValue{Key: "/k", Value: make([]byte, api.MaxRequestBytes)}}}}
	must.OK(t, plan.Commit(t.Context(), c, false, func(revision int64, _ []Change) error {
		written = revision
		return nil
	}))
	if written != 7 {
		t.Errorf("it reports revision %d", written)
	}
}
