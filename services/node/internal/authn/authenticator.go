package authn

import (
	"cmp"
	"context"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// State is the node's replicated state.
type State interface {
	State() *mvcc.Published
	Behind() bool
}

// Audit records login attempts.
type Audit interface {
	Connected(c natsbus.Credentials, user string, err error)
}

// ErrNotCaughtUp rejects a login at a node that does not have the current users.
var ErrNotCaughtUp = api.Errorf(api.KindUnavailable, "this node has no leader, or has not caught up with it, so it does not know the current users")

// Authenticator identifies clients.
type Authenticator struct {
	ctx       context.Context
	raft      State
	users     *Users
	enabled   *atomic.Bool
	audit     Audit
	tokens    Tokens
	passwords *passwords
}

// NewAuthenticator returns an Authenticator that works until ctx ends. enabled says whether authentication is enabled; it is
// consulted while the node's state is behind.
func NewAuthenticator(ctx context.Context, users *Users, enabled *atomic.Bool, audit Audit, tokens Tokens) *Authenticator {
	return &Authenticator{ctx, users.raft, users, enabled, audit, tokens, newPasswords(max(1, runtime.GOMAXPROCS(0)/2))}
}

// Connect authenticates a new connection to the client bus.
func (a *Authenticator) Connect(c natsbus.Credentials) (natsbus.Client, error) {
	if c.Proven == "" && !a.knowsUsers() {
		return natsbus.Client{}, ErrNotCaughtUp
	}
	judge := a.users.current().judge
	switch {
	case c.Proven != "":
		client := clientOf(judge, c.Proven)
		if judge != nil {
			client.Admitted = func(refusal error) { a.audit.Connected(c, c.Proven, refusal) }
		}
		return client, nil
	// The leader has enabled authentication, but this node has not applied that yet, and would permit the user everything.
	case judge != nil && a.raft.State().Judge == nil:
		return natsbus.Client{}, ErrNotCaughtUp
	case judge == nil:
		return natsbus.Client{}, nil
	}
	u, expiry, err := a.userUntil(judge, c)
	if err != nil {
		a.audit.Connected(c, cmp.Or(c.User, c.Certificate, c.Nkey), err)
		return natsbus.Client{}, err
	}
	a.awaitStamp(u)
	client := clientOf(judge, auth.ID(u))
	client.Expiry = expiry
	client.Admitted = func(refusal error) { a.audit.Connected(c, u.Name, refusal) }
	return client, nil
}

// knowsUsers reports whether the node's users are recent enough to decide about a login. A node that lags first fetches the
// leader's users.
func (a *Authenticator) knowsUsers() bool {
	if !a.raft.Behind() || (a.raft.State().Judge == nil && !a.enabled.Load()) {
		return true
	}
	return a.users.refresh(a.ctx, connectTimeout) == nil
}

// awaitStamp delays a login with new credentials until the connections with the user's old credentials are closed. It waits until
// the auth revision in the node's request stamps (see package stamp) shows that, or until connectTimeout. Before then, the new
// connection's requests would be refused like those of the old connections.
func (a *Authenticator) awaitStamp(u *command.AuthUser) {
	ctx, cancel := context.WithTimeout(a.ctx, connectTimeout)
	defer cancel()
	wait.Until(ctx, func() bool { return a.users.stamped.Load() >= u.Since })
}

// userUntil is like Authenticator.user, but also accepts workload tokens (JWTs of the issuers in --issuers-file). It also returns
// the time at which the connection must be closed, or the zero time for never.
func (a *Authenticator) userUntil(users *auth.View, c natsbus.Credentials) (*command.AuthUser, time.Time, error) {
	if c.Nkey == "" {
		if err := a.tokens.checkSize(c.Token); err != nil {
			return nil, time.Time{}, err
		}
		if w := a.tokens.workload(c.Token); w != nil {
			return a.tokens.workloadHolder(a.ctx, users, w)
		}
	}
	u, err := a.user(users, c)
	return u, time.Time{}, err
}

// user verifies a connection's credentials, and returns their user.
func (a *Authenticator) user(users *auth.View, c natsbus.Credentials) (*command.AuthUser, error) {
	switch {
	case c.Nkey != "":
		for _, u := range users.Users {
			if slices.Contains(u.Nkeys, c.Nkey) {
				return u, nil
			}
		}
		return nil, api.Errorf(api.KindLoginFailed, "no user has the nkey %s", c.Nkey)
	case c.Token != "":
		return a.tokens.holder(users, c.Token)
	case c.User != "":
		host, _, _ := net.SplitHostPort(c.Address) // connections without an address share one source
		ctx, cancel := context.WithTimeout(a.ctx, connectTimeout)
		defer cancel()
		return a.byPassword(ctx, users, host, c.User, c.Password)
	case c.Certificate != "":
		return byCertificate(users, c.Certificate)
	}
	return nil, api.Errorf(api.KindUnauthenticated, "authentication is required")
}

func (a *Authenticator) byPassword(ctx context.Context, users *auth.View, source, name, password string) (*command.AuthUser, error) {
	u := users.Users[name]
	if ok, err := a.passwords.verify(ctx, source, name, password, u.GetPassword()); err != nil || !ok {
		return nil, cmp.Or[error](err, api.Errorf(api.KindLoginFailed, "invalid user name or password"))
	}
	return u, nil
}

func byCertificate(users *auth.View, name string) (*command.AuthUser, error) {
	if u := users.Users[name]; u != nil {
		return u, nil
	}
	return nil, api.Errorf(api.KindLoginFailed, "the certificate's user %q does not exist", name)
}

// clientOf returns a principal's permissions on the bus.
func clientOf(judge *auth.View, principal string) natsbus.Client {
	if judge == nil {
		return natsbus.Client{}
	}
	s := judge.Subjects(principal)
	user := judge.User(principal)
	client := natsbus.Client{Principal: principal, Since: user.GetSince(), Allow: s.Allow, Deny: s.Deny}
	client.Name, client.Administrator = user.GetName(), slices.Contains(user.GetRoles(), auth.Root)
	// With NATS, a custom inbox prefix is usually named after its user.
	for _, name := range append([]string{user.GetName()}, user.GetRoles()...) {
		client.InboxPrefixes = append(client.InboxPrefixes, "_INBOX_"+name)
	}
	return client
}
