package etcdauth

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Logins finds out who makes a call, and caches the session tokens with which calls act for their
// users. Its methods may be called from any goroutine.
type Logins struct {
	store *upstream.Store

	// mu guards byUser, which has the logins of users with client certificates. byUser has at most one entry for each past or
	// present user, because a name that the nodes refuse is removed again.
	mu     sync.Mutex
	byUser map[string]*login

	// sessions maps the tokens that clients present to their session tokens.
	sessions sessionCache
	// workloadCalls has a *workloadCall for each stream or waiting call that was made with a workload token.
	workloadCalls sync.Map
}

// NewLogins returns a Logins whose caches are empty.
func NewLogins(st *upstream.Store) *Logins {
	return &Logins{store: st, byUser: map[string]*login{}}
}

// login holds the token of a certificate's user. mu is held while a token is requested, so concurrent calls share the request.
type login struct {
	mu    sync.Mutex
	token string
	until time.Time
}

// loginOf returns the login of a user, and adds an empty one if there is none.
func (l *Logins) loginOf(user string) *login {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := l.byUser[user]
	if one == nil {
		one = new(login)
		l.byUser[user] = one
	}
	return one
}

// known returns the cached token of a user, or "" if there is none or it has expired.
func (l *Logins) known(user string) string {
	l.mu.Lock()
	one := l.byUser[user]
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
func (l *Logins) forget(user, token string) {
	one := l.loginOf(user)
	one.mu.Lock()
	defer one.mu.Unlock()
	if one.token == token {
		one.token = ""
	}
}

// When authentication is enabled, the nodes treat a gateway as anonymous until it has reconnected.
// A login that they refuse for that reason is repeated every settlePause, at most settleMax times.
const (
	settlePause = 50 * time.Millisecond
	settleMax   = 60
)

// loginByCertificate asks the nodes to log in a user whose certificate the gateway has verified.
func loginByCertificate(ctx context.Context, st *upstream.Store, user string) (*kvpb.LoginResponse, error) {
	return loginAsGateway(client.Acting(ctx, ""), st, &kvpb.LoginRequest{Name: user, Certificate: true})
}

// loginAsGateway sends a login request that only gateways may make.
func loginAsGateway(ctx context.Context, st *upstream.Store, req *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	for tries := 1; ; tries++ {
		resp := new(kvpb.LoginResponse)
		_, err := st.Exchange(ctx, api.SubjectLogin, req, resp)
		if api.KindOf(err) != api.KindPermissionDenied || tries == settleMax || !wait.Sleep(ctx, settlePause) {
			return resp, err
		}
	}
}

// enter returns a context that acts as the user of a client certificate, or anonymously while authentication is disabled. An
// error is a gRPC error that can be returned to the client.
func (l *Logins) enter(ctx context.Context, user string) (context.Context, error) {
	one := l.loginOf(user)
	one.mu.Lock()
	defer one.mu.Unlock()
	if token := one.current(); token != "" {
		return client.Acting(ctx, token), nil
	}
	session, err := l.certificateSession(ctx, user)
	switch api.KindOf(err) {
	case "":
	case api.KindAuthNotEnabled:
		err = nil
	case api.KindLoginFailed, api.KindUserNotFound: // etcd accepts the certificate, but finds no permissions
		err = rpctypes.ErrGRPCPermissionDenied
	}
	if err != nil {
		l.mu.Lock()
		delete(l.byUser, user)
		l.mu.Unlock()
		return nil, convert.Error(ctx, err)
	}
	one.token, one.until = session.Token, time.Now().Add(session.TTL)
	return client.Acting(ctx, session.Token), nil
}

// enterVerified is like enter, but first checks that the nodes still accept the cached token. It is for calls that cannot be
// retried with a new token. A password change revokes the cached token, although the certificate stays valid.
func (l *Logins) enterVerified(ctx context.Context, user string) (context.Context, error) {
	if token := l.known(user); token != "" {
		acting := client.Acting(ctx, token)
		if err := l.store.NeedLogin(acting); !upstream.IsRefused(err) {
			return acting, err
		}
		l.forget(user, token)
	}
	return l.enter(ctx, user)
}

// certificateSession returns a session for the user whom a certificate names.
func (l *Logins) certificateSession(ctx context.Context, user string) (cachedSession, error) {
	for tries := 1; ; tries++ {
		resp, err := loginByCertificate(ctx, l.store, user)
		if err != nil {
			return cachedSession{}, err
		}
		// The token can expire or be revoked between the two requests.
		session, err := l.session(ctx, resp.Token)
		if api.KindOf(err) != api.KindUnauthenticated || tries == 3 {
			return session, err
		}
	}
}
