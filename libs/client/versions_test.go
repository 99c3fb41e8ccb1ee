package client_test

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

func TestVersionsAfterOnANodeThatRefusesTheField(t *testing.T) {
	c := connect.Client(t, natstest.Start(t, &server.Options{}).ClientURL())
	all := &kvpb.VersionsResponse{Revision: 9, Compacted: 6, More: true}
	for _, revision := range []int64{9, 7, 5, 3} {
		all.Events = append(all.Events, &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte("/k"), ModRevision: revision}})
	}
	body := must.In(t).Get(proto.Marshal(all))
	must.In(t).Get(c.Conn().Subscribe(api.SubjectVersions, func(m *nats.Msg) {
		var ask kvpb.VersionsRequest
		reply := &nats.Msg{Data: body}
		if proto.Unmarshal(m.Data, &ask) != nil || ask.AfterRevision != 0 {
			refusal := api.Errorf(api.KindBadRequest, "the body has unknown fields")
			reply = &nats.Msg{Header: refusal.Header(), Data: refusal.Body()}
		}
		_ = m.RespondMsg(reply) // the test fails without it
	}))
	type result struct {
		Events                       int
		More, Truncated, TTLsChanged bool
	}
	for after, want := range map[int64]result{7: {1, false, false, true}, 5: {2, false, true, true}, 2: {4, true, false, false}} {
		page := must.In(t).Get(c.Versions(t.Context(), client.Key("/k"), client.VersionsQuery{After: after}))
		must.Equal(t, result{len(page.Events), page.More, page.Truncated, page.TTLsChanged}, want)
	}
}
