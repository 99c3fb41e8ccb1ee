package authn

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/nats-io/nats.go"
	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Principal returns who made a request: the principal of the connection, or the user whose token a gateway presents. A gateway's
// connection is still anonymous for a moment after authentication is enabled, so tokens are accepted on anonymous connections
// too. That is safe, because whoever has a token could log in with it anyway.
//
// login says that the request is kv.auth.login. Only that request may present a workload token (a JWT of an issuer in
// --issuers-file). Principal treats such a request as anonymous, and leaves the verification of the token to Login, because it
// can block.
func (a *Authenticator) Principal(from string, h nats.Header, login bool) (string, error) {
	users, token := a.raft.State().Judge, h[api.HeaderToken]
	switch {
	case from != auth.Gateway && from != auth.Anonymous:
		return from, nil
	case users == nil || len(token) == 0:
		return auth.Anonymous, nil
	}
	u, err := a.tokens.verify(users, token[0])
	switch {
	case err == nil:
		return auth.ID(u), nil
	case login && a.tokens.Issuers.Parse(token[0]) != nil:
		return auth.Anonymous, nil
	}
	return "", err
}

// Login exchanges credentials for a token. If the request has no user name, Login instead exchanges a client's token for a
// session token, which a gateway uses on the client's behalf. from is the principal of the connection. source identifies the
// sender, so that senders share the capacity for password hashing fairly.
func (a *Authenticator) Login(ctx context.Context, from, source string, h nats.Header, ask *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	var u *command.AuthUser
	var err error
	users := a.raft.State().Judge
	switch {
	case ask.Name == "":
		return a.tokens.session(ctx, users, from, h.Get(api.HeaderToken), ask)
	case users == nil:
		err = api.Errorf(api.KindAuthNotEnabled, "authentication is not enabled: there is no need to log in")
	case !ask.Certificate:
		u, err = a.byPassword(ctx, users, source, ask.Name, ask.Password)
	case from != auth.Gateway && from != auth.System:
		err = api.Errorf(api.KindPermissionDenied, "only a gateway can log in on behalf of a client certificate")
	default:
		u, err = byCertificate(users, ask.Name)
	}
	if err != nil {
		return nil, err
	}
	token, err := a.tokens.issue(users, u)
	return &kvpb.LoginResponse{Token: token, LeftMillis: a.tokens.TTL.Milliseconds()}, err
}

// Seal prepares a change of users for the log: it replaces passwords with their hashes, and
// generates the key for tokens if the change enables authentication.
func (a *Authenticator) Seal(ctx context.Context, source string, ask *kvpb.AuthChangeRequest) error {
	for _, w := range wire.Logins(ask) {
		if w.Password == "" {
			continue
		}
		var failed error
		err := a.passwords.hash(ctx, source, func() {
			w.PasswordHash, failed = bcrypt.GenerateFromPassword([]byte(w.Password), bcrypt.DefaultCost)
		})
		if err := cmp.Or(err, failed); err != nil {
			return err
		}
		w.Password = ""
	}
	for _, c := range ask.Changes {
		if s := c.GetEnable(); s != nil {
			s.TokenKey = []byte(rand.Text())
		}
	}
	return nil
}
