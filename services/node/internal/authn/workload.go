package authn

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A workload token is a JWT of an issuer in --issuers-file. It is verified only once: when a client connects, or when a gateway
// exchanges it for a session token. The connection or session ends when the workload token expires.

// workload returns the parsed token if it is to be verified as a workload token, and otherwise nil. The result is nil if the node
// has no --issuers-file, and for the nodes' own tokens. For a JWT whose issuer is not in that file, the result is also nil if the
// JWT is signed with --jwt-key-file. Otherwise such a JWT is returned, so that Issuers.Verify refuses it and logs why.
func (t Tokens) workload(token string) *WorkloadToken {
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
func (t Tokens) workloadHolder(ctx context.Context, users *auth.View, w *WorkloadToken) (*command.AuthUser, time.Time, error) {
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

// workloadSession exchanges a workload token for a token in the nodes' own format that expires at the same time. The gateway uses
// the new token, so that verifying its requests needs no public-key operation.
func (t Tokens) workloadSession(ctx context.Context, users *auth.View, w *WorkloadToken, ask *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	u, expiry, err := t.workloadHolder(ctx, users, w)
	switch {
	case err != nil:
		return nil, err
	case !ask.AcceptExpiring: // an older gateway, whose streams would outlive the token
		return nil, t.Issuers.OldGateway(w)
	}
	return &kvpb.LoginResponse{Token: users.Token(u, expiry.Unix()), LeftMillis: max(0, time.Until(expiry).Milliseconds()), Expiring: true}, nil
}

// checkSize refuses a token of any kind that is longer than api.MaxTokenBytes.
func (t Tokens) checkSize(token string) error {
	if len(token) > api.MaxTokenBytes {
		return t.Issuers.TooLong(len(token))
	}
	return nil
}
