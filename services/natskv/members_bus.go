package natskv

import (
	"context"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// askOverBus returns an askMember that sends status requests on conn, which must be allowed to send requests in the name of principals.
// All users share the resulting survey, so the requests are made as the system principal. That reveals nothing, because every
// user may read a node's status.
func askOverBus(conn *nats.Conn) askMember {
	return func(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
		reply, err := conn.RequestMsgWithContext(ctx, &nats.Msg{
			Subject: natsbus.As(auth.System) + api.SubjectStatus + "." + node,
			Header:  nats.Header{api.HeaderContentType: {api.ContentProtobuf}},
		})
		if err != nil {
			return nil, err
		}
		if e := api.ParseError(reply.Header, reply.Data); e != nil {
			return nil, e
		}
		status := new(kvpb.StatusResponse)
		return status, proto.Unmarshal(reply.Data, status)
	}
}
