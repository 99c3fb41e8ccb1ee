package authn

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/internal/issuers"
)

// A workload token is a JWT of an issuer in --issuers-file. It is verified only once: when a client connects, or when a gateway
// exchanges it for a session token. The connection or session ends when the workload token expires.

// workload returns the parsed token if it is to be verified as a workload token, and otherwise nil. A JWT of an unlisted issuer
// gives nil if it is signed with --jwt-key-file. Otherwise it is returned, so that the issuers refuse it and log why.
func (t Tokens) workload(token string) *issuers.Token {
	if !isJWT(token) {
		return nil
	}
	w := t.Issuers.Parse(token)
	if w != nil && !w.Listed() && t.JWT != nil && t.JWT.signed(token) {
		return nil
	}
	return w
}

// workloadHolder returns the user of a workload token, and its expiry. It waits at most
// connectTimeout for an issuer's keys.
func (t Tokens) workloadHolder(ctx context.Context, users *auth.View, w *issuers.Token) (*command.AuthUser, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	id, err := t.Issuers.Verify(ctx, w)
	if err != nil {
		return nil, time.Time{}, err
	}
	u := users.Users[id.User]
	if u == nil {
		return nil, time.Time{}, t.Issuers.NoUser(w, id)
	}
	return u, id.Expiry, nil
}

// workloadSession returns a token in the nodes' own format with the expiry of a workload token, so
// that the gateway's requests need no public-key operation.
func (t Tokens) workloadSession(ctx context.Context, users *auth.View, w *issuers.Token, ask *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	u, expiry, err := t.workloadHolder(ctx, users, w)
	switch {
	case err != nil:
		return nil, err
	case !ask.AcceptExpiring: // an older gateway, whose streams would outlive the token
		return nil, t.Issuers.OldGateway(w)
	}
	return &kvpb.LoginResponse{Token: users.Token(u, expiry.Unix()), LeftMillis: max(0, time.Until(expiry).Milliseconds()), Expiring: true}, nil
}

// checkSize refuses a token of any kind that is above the limit.
func (t Tokens) checkSize(token string) error {
	if len(token) > api.MaxTokenBytes {
		return t.Issuers.TooLong(len(token))
	}
	return nil
}
