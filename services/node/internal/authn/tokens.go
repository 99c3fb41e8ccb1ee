package authn

import (
	"context"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// tokenIssuer is the iss claim of the JWTs that nodes issue.
	tokenIssuer = ownIssuer
	// sessionOffset, in seconds, is added to the expiry of a client's token to make the session token that a gateway uses on the
	// client's behalf. A session token thus has the format of an ordinary token, so nodes of earlier releases accept it.
	sessionOffset = 1 << 40
)

var errSessionToken = api.Errorf(api.KindUnauthenticated, "a gateway's session token cannot be used to log in")

// Tokens issues and verifies authentication tokens.
type Tokens struct {
	JWT     *JWT     // nil: only tokens in the nodes' own format are accepted
	Issuers *Issuers // the issuers of workload tokens; nil if there are none
	TTL     time.Duration
}

// isJWT reports whether a token begins like a JSON object encoded in base64. That encoding begins with "ey", or with "ew" if a
// line break follows the opening brace.
func isJWT(token string) bool {
	return strings.HasPrefix(token, "ey") || strings.HasPrefix(token, "ew")
}

// verify returns the user of a token or a session token. It refuses workload tokens.
func (t Tokens) verify(users *auth.View, token string) (*command.AuthUser, error) {
	if t.JWT != nil && isJWT(token) {
		return t.JWT.verify(users, token)
	}
	return users.Holder(token, time.Now().Unix())
}

// holder returns the user of a token that a client presents. It refuses session tokens, which only gateways may use.
func (t Tokens) holder(users *auth.View, token string) (*command.AuthUser, error) {
	u, err := t.verify(users, token)
	if err != nil {
		return nil, err
	}
	if expiry, ours := inspectToken(token); ours && expiry >= sessionOffset {
		return nil, errSessionToken
	}
	return u, nil
}

// inspectToken returns the expiry of a verified token, and whether a node issued it.
func inspectToken(token string) (expiry int64, ours bool) {
	if !isJWT(token) {
		return auth.Expiry(token), true
	}
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(token, &claims); err != nil || claims.ExpiresAt == nil {
		return 0, false
	}
	return claims.ExpiresAt.Unix(), claims.Issuer == tokenIssuer
}

// issue creates a token for a user.
func (t Tokens) issue(users *auth.View, u *command.AuthUser) (string, error) {
	expiry := time.Now().Add(t.TTL)
	if t.JWT != nil && t.JWT.sign != nil {
		return t.JWT.issue(users, u, expiry)
	}
	return users.Token(u, expiry.Unix()), nil
}

// session exchanges a client's token for a session token, which a gateway uses on the client's behalf. The session token does not
// expire, but is revoked whenever the client's token is. The response also says for how long the gateway may accept the client's
// token. This gives the gateway no new power, because a gateway can log in as any user.
//
// A third party's JWT is returned unchanged. A workload token gives a session token that does expire: see workloadSession.
func (t Tokens) session(ctx context.Context, users *auth.View, from, token string, ask *kvpb.LoginRequest) (*kvpb.LoginResponse, error) {
	switch {
	case token == "":
		return nil, api.Errorf(api.KindBadRequest, "the user name is empty")
	case users == nil:
		return nil, api.Errorf(api.KindAuthNotEnabled, "authentication is not enabled: there is no need to log in")
	case from != auth.Gateway:
		return nil, api.Errorf(api.KindPermissionDenied, "only a gateway can request a session token")
	}
	if err := t.checkSize(token); err != nil {
		return nil, err
	}
	if w := t.workload(token); w != nil {
		return t.workloadSession(ctx, users, w, ask)
	}
	u, err := t.holder(users, token)
	if err != nil {
		return nil, err
	}
	expiry, ours := inspectToken(token)
	if !isJWT(token) {
		return &kvpb.LoginResponse{Token: users.Token(u, expiry+sessionOffset), LeftMillis: t.TTL.Milliseconds()}, nil
	}
	if ours && t.JWT.sign != nil {
		token, err = t.JWT.issue(users, u, time.Unix(expiry+sessionOffset, 0))
	}
	return &kvpb.LoginResponse{Token: token, LeftMillis: max(0, time.Until(time.Unix(expiry, 0)).Milliseconds())}, err
}
