package node

import (
	"cmp"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
)

const (
	defaultTokenTTL = 24 * time.Hour
	// minTokenTTL allows for expiry times being rounded down to whole seconds.
	minTokenTTL = 2 * time.Second
	// tokenIssuer is the iss claim of the JWTs that nodes issue.
	tokenIssuer = "kvorum"
	// sessionOffset, in seconds, is added to the expiry of a token to make its session token.
	// That keeps the format, so nodes of earlier releases accept session tokens.
	sessionOffset = 1 << 40
)

var errSessionToken = api.Errorf(api.KindUnauthenticated, "a gateway's session token cannot be used to log in")

func (c *Config) tokenTTL() time.Duration { return cmp.Or(c.TokenTTL, defaultTokenTTL) }

// isJWT recognises the beginning of a JSON object in base64.
func isJWT(token string) bool { return strings.HasPrefix(token, "ey") }

// verify returns the user of a token or a session token.
func (l *logins) verify(judge *auth.View, token string) (*command.AuthUser, error) {
	if web := l.node.cfg.WebTokens; web != nil && isJWT(token) {
		return web.holder(judge, token)
	}
	return judge.Holder(token, time.Now().Unix())
}

// holder returns the user of a token that a client presents.
func (l *logins) holder(judge *auth.View, token string) (*command.AuthUser, error) {
	u, err := l.verify(judge, token)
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

// token makes a token for a user.
func (l *logins) token(judge *auth.View, u *command.AuthUser) (string, error) {
	expiry := time.Now().Add(l.node.cfg.tokenTTL())
	if web := l.node.cfg.WebTokens; web != nil && web.sign != nil {
		return web.make(judge, u, expiry)
	}
	return judge.Token(u, expiry.Unix()), nil
}

// serveSession answers a login request without a name, in which a gateway exchanges a
// client's token for a session token.
func (l *logins) serveSession(r *request) {
	p := l.node.published()
	resp, err := l.session(p.Judge, r.from, r.msg.Header.Get(api.HeaderToken))
	if err != nil {
		r.fail(err)
		return
	}
	a, err := r.parsed.Answer(resp, p.Revision)
	if err != nil {
		r.fail(err)
		return
	}
	r.reply(a)
}

// session returns a token that does not expire, but is revoked by whatever revokes the
// client's, and how long the gateway may accept the client's. It gives the gateway no new
// power: a gateway can log in as any user. A third party's JWT is returned unchanged.
func (l *logins) session(judge *auth.View, from, token string) (*kvpb.LoginResponse, error) {
	switch {
	case token == "":
		return nil, api.Errorf(api.KindBadRequest, "the name of the user is empty")
	case judge == nil:
		return nil, api.Errorf(api.KindAuthNotEnabled, "authentication is not enabled: there is no need to log in")
	case from != auth.Gateway:
		return nil, api.Errorf(api.KindPermissionDenied, "only a gateway can ask for a session token")
	}
	u, err := l.holder(judge, token)
	if err != nil {
		return nil, err
	}
	expiry, ours := inspectToken(token)
	if !isJWT(token) {
		return &kvpb.LoginResponse{Token: judge.Token(u, expiry+sessionOffset), LeftMillis: l.node.cfg.tokenTTL().Milliseconds()}, nil
	}
	if web := l.node.cfg.WebTokens; ours && web.sign != nil {
		token, err = web.make(judge, u, time.Unix(expiry+sessionOffset, 0))
	}
	return &kvpb.LoginResponse{Token: token, LeftMillis: max(0, time.Until(time.Unix(expiry, 0)).Milliseconds())}, err
}
