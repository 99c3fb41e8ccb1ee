package etcdauth

import (
	"context"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// A call is made as the user whose token from Authenticate it presents, or else as the user of its client certificate. The nodes
// authorize each request by the token in the request's context (client.TokenOf).

const (
	// longToken replaces a token that is longer than api.MaxTokenBytes. Like any other token, it is ignored while authentication
	// is disabled.
	longToken = "--"
	// NoToken stands for an empty or refused token. The nodes refuse NoToken, whereas they would take "" for an anonymous call.
	NoToken = "-"
	// MetadataProxied is present in a call that a proxy has translated from a JSON request.
	MetadataProxied = "grpcgateway-accept"
)

var errLoginOnHub = status.Error(codes.FailedPrecondition,
	"kvorum: this gateway is behind a NATS hub, where all clients act as the user of the hub's link: connect without a user name")

var errLongToken = status.Errorf(codes.Unauthenticated, "kvorum: the token has more than %d bytes", api.MaxTokenBytes)

// TokenFrom returns the token that a call presents, or "" if there is none.
func TokenFrom(ctx context.Context) string {
	for _, name := range [...]string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if v := metadata.ValueFromIncomingContext(ctx, name); len(v) > 0 {
			token := strings.TrimPrefix(v[0], "Bearer ")
			switch {
			case token == "":
				return NoToken
			case len(token) > api.MaxTokenBytes:
				return longToken
			}
			return token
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

// CallUnary runs a handler with the caller's identity in its context. The user of a client certificate is logged in only after
// the nodes have refused a request for lack of a token, which never happens while authentication is disabled. A refused request
// has had no effect, so the handler is then run again.
func (l *Logins) CallUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	switch login := info.FullMethod == pb.Auth_Authenticate_FullMethodName; {
	case login && l.store.OnHub:
		return nil, errLoginOnHub
	case login, l.store.OnHub:
		return handler(ctx, req) // clients send their expired token with Authenticate, so it is ignored
	}
	session, err := l.sessionOf(ctx, callsItself(info.FullMethod))
	if err != nil {
		return nil, err
	}
	ctx = noteUnverified(ctx, session)
	if !session.Expiry.IsZero() {
		return l.callExpiring(ctx, session, req, info, handler)
	}
	if session.Token != "" {
		return handler(client.Acting(ctx, session.Token), req)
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
	token := l.known(user)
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

// callExpiring runs a handler for a caller with a workload token (a JWT of an external issuer). A lock or campaign stops waiting
// when that token expires. Other calls are retried with a new session token if the nodes refuse the cached session token. That
// can succeed, because a change of the user's credentials revokes the session token, but not the workload token.
func (l *Logins) callExpiring(ctx context.Context, session cachedSession, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if info.FullMethod == pb.Auth_UserChangePassword_FullMethodName {
		// The holder of a workload token must not set a password, which would outlive the token. The gateway checks this itself,
		// because a leader whose --issuers-file does not list the token's issuer would mistake the session token for that of a
		// password login.
		handler = l.forRoot(handler)
	}
	if callsItself(info.FullMethod) {
		ctx, release := l.endAt(ctx, session.Expiry)
		defer release()
		resp, err := handler(client.Acting(ctx, session.Token), req)
		if cause := context.Cause(ctx); err != nil && (errors.Is(cause, errExpired) || errors.Is(cause, errWithdrawn)) {
			return nil, cause
		}
		return resp, err
	}
	resp, err := handler(client.Acting(ctx, session.Token), req)
	if !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
		return resp, err
	}
	if session, err = l.sessionOf(ctx, true); err != nil {
		return nil, err
	}
	return handler(client.Acting(ctx, session.Token), req)
}

// forRoot returns a handler that refuses callers without the role root.
func (l *Logins) forRoot(handler grpc.UnaryHandler) grpc.UnaryHandler {
	return func(ctx context.Context, req any) (any, error) {
		if err := l.store.NeedRoot(ctx); err != nil {
			return nil, err
		}
		return handler(ctx, req)
	}
}

// callsItself reports whether a method belongs to the Lock or Election service. The gateway implements these services as a client
// of itself, and they report a refused token as a different error. So a call of these services cannot be retried with a new
// token.
func callsItself(method string) bool { return !strings.HasPrefix(method, "/etcdserverpb.") }

// StreamContext returns the context in which a stream acts for its caller. It ends when a workload
// token expires. Unless there is an error, call release when the stream has ended.
func (l *Logins) StreamContext(ctx context.Context) (_ context.Context, release func(), err error) {
	if l.store.OnHub {
		return ctx, func() {}, nil
	}
	session, err := l.sessionOf(ctx, true)
	if session.Token != "" || err != nil {
		ctx = client.Acting(noteUnverified(ctx, session), session.Token)
	} else if user := certified(ctx); user != "" {
		ctx, err = l.enterVerified(ctx, user)
	}
	if err != nil {
		return nil, nil, err
	}
	ctx, release = l.endAt(ctx, session.Expiry)
	return ctx, release, nil
}
