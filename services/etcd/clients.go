package etcd

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdlimits"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// clientsTimeout bounds a request that identifies a client or reports usage. A failed request is retried a second later.
const clientsTimeout = 2 * time.Second

// newClients returns the client registry of a gateway. A gateway inside a node is named after the node, and any other gets a
// random id.
func newClients(st *upstream.Store) *etcdlimits.Registry {
	return etcdlimits.NewRegistry(cmp.Or(st.Node, strings.ToLower(rand.Text()[:6]))+usage.GatewaySuffix, clientStore{st})
}

// clientStore implements etcdlimits.Store.
type clientStore struct{ *upstream.Store }

func (s clientStore) Identify(ctx context.Context, token string) (*kvpb.AuthStatusResponse, error) {
	if token == etcdauth.NoToken || (token == "" && !s.OnHub) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(client.Acting(ctx, token), clientsTimeout)
	defer cancel()
	return s.Client.AuthStatus(ctx)
}

func (s clientStore) Report(ctx context.Context, r *kvpb.GatewayRequest) (*kvpb.GatewayResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	r.Inbox = usage.Clip(s.Client.Conn().NewRespInbox())
	resp := new(kvpb.GatewayResponse)
	return resp, s.Client.Call(ctx, api.SubjectGateway, r, resp)
}

// connectionOf returns the address of the client that makes a call.
func connectionOf(ctx context.Context) string {
	if call := fair.CallOf(ctx); call != nil {
		return call.Header()[0]
	}
	return ""
}

// countUnary counts a call for its connection, and enforces the user's connection limit. It runs after interceptor.unary, which
// identifies the caller.
func (i *interceptor) countUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
	c, err := i.clients.Call(ctx, connectionOf(ctx), client.TokenOf(ctx))
	if err = convert.Error(ctx, err); err == nil {
		resp, err = handler(ctx, req)
	}
	countRefusal(c, err)
	return resp, err
}

// countStream is the equivalent of countUnary for streams. It runs after interceptor.stream.
func (i *interceptor) countStream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	ctx := ss.Context()
	c, err := i.clients.Call(ctx, connectionOf(ctx), client.TokenOf(ctx))
	if err = convert.Error(ctx, err); err == nil {
		err = handler(srv, ss)
	}
	countRefusal(c, err)
	return err
}

func countRefusal(c *etcdlimits.Conn, err error) {
	if code := status.Code(err); code == codes.ResourceExhausted || code == codes.PermissionDenied || code == codes.Unauthenticated || err == rpctypes.ErrGRPCUserEmpty {
		c.Refused()
	}
}

// mayStill checks the permission of an existing watch again after users or roles have changed. The client did not ask for this
// check, so it does not count toward a rate limit.
func (w *watchStream) mayStill(ctx context.Context, key, end string) (refusal string, err error) {
	if client.TokenOf(ctx) != "" {
		ctx = fair.NewCall(ctx, usage.Reauthorization)
	}
	return w.may(ctx, key, end)
}
