package etcdauth

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// A gRPC call presents its token once and may last for months. So the gateway exchanges the client's token for a session token,
// which the nodes issue, and which can be revoked but does not expire. The exception is a workload token (a JWT of an external
// issuer): its session token expires when the workload token does, and the calls that use it end then.

// sessionRetry is how long the gateway forwards a client's own token to the nodes after they have declined to exchange it for a
// session token. After that, the gateway asks again.
const sessionRetry = time.Second

// MetadataSession is the gRPC metadata key that carries the session token when the gateway calls itself. The key is random so
// that clients cannot set it: requests to the JSON API arrive through the same in-memory connection.
var MetadataSession = "kvorum-session-" + strings.ToLower(rand.Text())

// sessionOf returns the session for the token that a call presents; its Token is "" if there is none.
// With renew, a workload token is exchanged again, because its cached session may have been revoked.
func (l *Logins) sessionOf(ctx context.Context, renew bool) (cachedSession, error) {
	token := TokenFrom(ctx)
	if token == "" {
		if v := metadata.ValueFromIncomingContext(ctx, MetadataSession); len(v) > 0 {
			return cachedSession{Token: v[0]}, nil
		}
		return cachedSession{}, nil
	}
	now := time.Now()
	if s, ok := l.sessions.Use(token, now); ok && (s.Expiry.IsZero() || !renew) {
		return s, nil
	}
	s, err := l.session(ctx, token)
	switch refused := api.KindOf(err) == api.KindUnauthenticated; {
	case refused && token == longToken:
		return cachedSession{}, errLongToken
	case refused:
		return cachedSession{Token: NoToken, Unverified: true}, nil // the handler reports the refusal, in etcd's order of errors
	case err != nil:
		return cachedSession{}, convert.Error(ctx, err)
	}
	l.sessions.Add(strings.Clone(token), s, now)
	return s, nil
}

// session exchanges a token for a session token. As in etcd, each use extends the lifetime of a token, unless it is a JWT.
func (l *Logins) session(ctx context.Context, token string) (cachedSession, error) {
	jwt := strings.HasPrefix(token, "ey") || strings.HasPrefix(token, "ew") // a JSON object in base64
	ctx, asked := client.Acting(ctx, token), time.Now()
	resp, err := loginAsGateway(ctx, l.store, &kvpb.LoginRequest{AcceptExpiring: jwt})
	if kind := api.KindOf(err); kind == api.KindBadRequest || kind == api.KindAuthNotEnabled {
		return cachedSession{Token: strings.Clone(token), TTL: sessionRetry, Unverified: true}, nil
	}
	s := cachedSession{Token: resp.Token, TTL: time.Duration(resp.LeftMillis) * time.Millisecond, Sliding: !jwt}
	if resp.Expiring {
		s.Expiry = asked.Add(s.TTL) // counted from the request, so never later than the expiry on the node
	}
	return s, err
}

// Extending wraps a stream so that each request on it counts as a use of the stream's token, which extends the lifetime of a
// token that is not a JWT.
func (l *Logins) Extending(ss grpc.ServerStream) grpc.ServerStream {
	if token := TokenFrom(ss.Context()); token != "" {
		return extendingStream{ss, &l.sessions, token}
	}
	return ss
}

type extendingStream struct {
	grpc.ServerStream
	sessions *sessionCache
	token    string
}

func (s extendingStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil {
		s.sessions.Use(s.token, time.Now())
	}
	return err
}

type unverifiedKey struct{}

// noteUnverified records in a call's context if the nodes have not verified the token of its session.
func noteUnverified(ctx context.Context, s cachedSession) context.Context {
	if s.Unverified {
		return context.WithValue(ctx, unverifiedKey{}, true)
	}
	return ctx
}

// HasSession reports whether a handler's caller has a token that the nodes have accepted.
func HasSession(ctx context.Context) bool {
	return client.TokenOf(ctx) != "" && ctx.Value(unverifiedKey{}) == nil
}
