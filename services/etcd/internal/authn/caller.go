package authn

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// A call is made as the user of its token from Authenticate, or else of its client certificate. The nodes
// authorize each request by the token in its context (client.TokenOf).

const (
	// tokenBytesMax bounds the token that is passed on to the nodes. Valid tokens are shorter, so
	// cutting a longer one cannot make it valid.
	tokenBytesMax = 1024
	// NoToken stands for an empty or refused token. The nodes refuse it, whereas they would
	// take "" for an anonymous call.
	NoToken = "-"
	// MetadataProxied is present in a call that a proxy has translated from a JSON request.
	MetadataProxied = "grpcgateway-accept"
)

var errLoginOnHub = status.Error(codes.FailedPrecondition,
	"kvorum: this gateway is behind a NATS hub, where all clients act as the user of the hub's link: connect without a user name")

// tokenFrom returns the token that a call presents, or "" if there is none.
func tokenFrom(ctx context.Context) string {
	for _, name := range [...]string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if v := metadata.ValueFromIncomingContext(ctx, name); len(v) > 0 {
			token := strings.TrimPrefix(v[0], "Bearer ")
			if token == "" {
				return NoToken
			}
			return token[:min(len(token), tokenBytesMax)]
		}
	}
	return ""
}

// certified returns the user of the client certificate, or "". A proxy's certificate does not identify the
// caller, and calls from the gateway's own JSON API have none.
func certified(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	t, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(metadata.ValueFromIncomingContext(ctx, MetadataProxied)) > 0 {
		return ""
	}
	return certs.UserOf(t.State)
}

// CallUnary runs a handler as the caller. A certificate's user is logged in only after the nodes have refused
// a request for lack of a token, so never while authentication is disabled. A refused request has no effect,
// and is repeated.
func (l *Logins) CallUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	switch login := info.FullMethod == pb.Auth_Authenticate_FullMethodName; {
	case login && l.authority.OnHub:
		return nil, errLoginOnHub
	case login, l.authority.OnHub:
		return handler(ctx, req) // clients send their expired token along
	}
	token, err := l.sessionOf(ctx)
	if err != nil {
		return nil, err
	}
	if token != "" {
		return handler(client.Acting(ctx, token), req)
	}
	user := certified(ctx)
	if user == "" {
		return handler(ctx, req)
	}
	if callsItself(info.FullMethod) {
		ctx, err := l.enterVerified(ctx, user)
		if err != nil {
			return nil, err
		}
		return handler(ctx, req)
	}
	token = l.known(user)
	resp, err := handler(client.Acting(ctx, token), req)
	if err != convert.ErrNoToken && err != rpctypes.ErrGRPCInvalidAuthToken {
		return resp, err
	}
	l.forget(user, token)
	if ctx, err = l.enter(ctx, user); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

// callsItself reports whether a method belongs to the Lock or Election service. The gateway serves
// those as a client of itself, and they report a refused token as another error. So such a call
// cannot be repeated with a new token.
func callsItself(method string) bool { return !strings.HasPrefix(method, "/etcdserverpb.") }

// StreamContext returns the context in which a stream acts for its caller.
func (l *Logins) StreamContext(ctx context.Context) (context.Context, error) {
	if l.authority.OnHub {
		return ctx, nil
	}
	token, err := l.sessionOf(ctx)
	if token != "" || err != nil {
		return client.Acting(ctx, token), err
	}
	if user := certified(ctx); user != "" {
		return l.enterVerified(ctx, user)
	}
	return ctx, nil
}
