package etcd

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/sessions"
)

// logins caches the tokens of users with client certificates, at most one for each past or present user.
type logins struct {
	store *store
	mu    sync.Mutex
	all   map[string]*login

	sessions sessions.Cache // of users with a token
}

// login is a user's token. Its lock is held while one is requested, so concurrent calls share the request.
type login struct {
	mu    sync.Mutex
	token string
	until time.Time
}

func (l *logins) of(user string) *login {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := l.all[user]
	if one == nil {
		if l.all == nil {
			l.all = map[string]*login{}
		}
		one = new(login)
		l.all[user] = one
	}
	return one
}

// known is a user's token if there is one.
func (l *logins) known(user string) string {
	l.mu.Lock()
	one := l.all[user]
	l.mu.Unlock()
	if one == nil {
		return ""
	}
	one.mu.Lock()
	defer one.mu.Unlock()
	return one.current()
}

func (l *login) current() string {
	if time.Now().After(l.until) {
		l.token = ""
	}
	return l.token
}

// forget forgets a token that the nodes have refused.
func (l *logins) forget(user, token string) {
	one := l.of(user)
	one.mu.Lock()
	defer one.mu.Unlock()
	if one.token == token {
		one.token = ""
	}
}

// After users have begun to count, the nodes take a gateway for nobody until it has
// connected again: that is asked for every settlePause, settleMax times at most.
const (
	settlePause = 50 * time.Millisecond
	settleMax   = 60
)

// loginByCertificate has the nodes log in a user whose certificate was seen, as soon as they know the
// gateway.
func (s *store) loginByCertificate(ctx context.Context, user string) (*kvpb.LoginResponse, error) {
	return s.loginAsGateway(client.Acting(ctx, ""), &kvpb.LoginRequest{Name: user, Certificate: true})
}

// loginAsGateway sends a login request that only gateways may make.
func (s *store) loginAsGateway(ctx context.Context, req *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	for tries := 1; ; tries++ {
		resp := new(kvpb.LoginResponse)
		_, err := s.exchange(ctx, api.SubjectLogin, req, resp)
		if api.KindOf(err) != api.KindPermissionDenied || tries == settleMax {
			return resp, err
		}
		if !wait.Sleep(ctx, settlePause) {
			return resp, err
		}
	}
}

// enter returns a context that acts for a certificate's user, or anonymously while authentication is disabled.
// The error is for the client.
func (l *logins) enter(ctx context.Context, user string) (context.Context, error) {
	one := l.of(user)
	one.mu.Lock()
	defer one.mu.Unlock()
	if token := one.current(); token != "" {
		return client.Acting(ctx, token), nil
	}
	session, err := l.store.certificateSession(ctx, user)
	switch api.KindOf(err) {
	case "":
	case api.KindAuthNotEnabled, api.KindUnknownOperation:
		err = nil
	case api.KindLoginFailed, api.KindUserNotFound: // etcd accepts the certificate, but finds no permissions
		err = rpctypes.ErrGRPCPermissionDenied
	}
	if err != nil {
		l.mu.Lock()
		delete(l.all, user)
		l.mu.Unlock()
		return nil, convert.Error(ctx, err)
	}
	one.token, one.until = session.Token, time.Now().Add(session.TTL)
	return client.Acting(ctx, session.Token), nil
}

// enterVerified is enter for calls that cannot be repeated with a new token. A password change
// revokes the cached token, but not the certificate.
func (l *logins) enterVerified(ctx context.Context, user string) (context.Context, error) {
	if token := l.known(user); token != "" {
		acting := client.Acting(ctx, token)
		if err := l.store.needLogin(acting); !isRefused(err) {
			return acting, err
		}
		l.forget(user, token)
	}
	return l.enter(ctx, user)
}

// certificateSession returns a session for the user whom a certificate names.
func (s *store) certificateSession(ctx context.Context, user string) (sessions.Session, error) {
	for tries := 1; ; tries++ {
		resp, err := s.loginByCertificate(ctx, user)
		if err != nil {
			return sessions.Session{}, err
		}
		// The token can expire or be revoked between the two requests.
		session, err := s.session(ctx, resp.Token)
		if api.KindOf(err) != api.KindUnauthenticated || tries == 3 {
			return session, err
		}
	}
}
