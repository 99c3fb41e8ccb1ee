package server

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/wire"
)

// clientsTimeoutMax bounds how long a request about clients waits for other members and for gateways.
const clientsTimeoutMax = 4 * time.Second

// count adds an answered request to the usage statistics of its user and connection. It skips a batch, because each of its parts
// is counted. It also skips the routine reports, polls and status requests of Kvorum's own services.
func (r *request) count(a wire.Answer, err error) {
	c := limits.Answered{Principal: r.From, Received: len(r.Msg.Subject) + len(r.Msg.Data), Sent: len(a.Body), Err: err}
	if r.Parsed != nil {
		c.Principal, c.Ask = r.Parsed.Principal, r.Parsed.Ask
	} else if r.From == auth.Gateway {
		c.Principal = r.Sender().Name
	}
	switch c.Ask.(type) {
	case *kvpb.Batch, *kvpb.GatewayRequest:
		return
	case *kvpb.FeedRequest, *kvpb.StatusRequest:
		if c.Principal == auth.System || r.From == auth.Gateway {
			return
		}
	}
	r.server.Usage.Count(c, r.connection)
}

// inBackground returns a handler that runs serve in a goroutine. The context ends when the client stops waiting, or after
// clientsTimeoutMax.
func inBackground(serve func(context.Context, *request)) handler {
	return func(r *request) {
		go func() {
			ctx, cancel := context.WithTimeout(r.server.ctx, min(r.Left(), clientsTimeoutMax))
			defer cancel()
			serve(ctx, r)
		}()
	}
}

func listClients(ctx context.Context, r *request) {
	resp := r.server.Usage.List(ctx, r.Parsed.Ask.(*kvpb.ClientsRequest))
	p := r.server.Raft.State()
	r.answer(resp, p.Revision, r.Permitted(p))
}

func disconnect(ctx context.Context, r *request) {
	err := r.server.Usage.Close(ctx, r.Parsed.Ask.(*kvpb.DisconnectRequest).Id)
	r.answer(&kvpb.DisconnectResponse{}, r.server.Raft.State().Revision, err)
}

// takeReport serves an etcd gateway's report of its clients or of its settings (policy), or its request for the certificate
// revocation lists. It requires no minimum cluster version, because a report stays on this node. Gateways report every second, so
// refusing reports during an upgrade would fill the log and fire the alert on failed requests.
func takeReport(_ context.Context, r *request) {
	ask, p := r.Parsed.Ask.(*kvpb.GatewayRequest), r.server.Raft.State()
	switch {
	case ask.Policy == nil && ask.Revocations == nil:
		resp, err := r.server.Usage.Report(r.From, ask)
		r.answer(resp, p.Revision, err)
	case p.Judge != nil && r.From != auth.Gateway:
		r.Fail(api.Errorf(api.KindPermissionDenied, "only a gateway with the gateway key can report a policy or read the revocation lists"))
	case ask.Revocations != nil:
		r.answer(&kvpb.GatewayResponse{Revocations: r.server.Policies.Revocations(ask.Revocations, r.replyLimit)}, p.Revision, nil)
	default:
		r.answer(&kvpb.GatewayResponse{}, p.Revision, r.server.Policies.Relay(ask.Policy))
	}
}
