package authn

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Only gateways get session tokens. These are no login, and are revoked like other tokens.
func TestSessionTokens(t *testing.T) {
	view := func(revision uint64) *auth.View {
		return auth.NewView(&auth.State{
			Settings: &command.AuthSettings{Enabled: true, Revision: revision, TokenKey: []byte("key")},
			Users:    map[string]*command.AuthUser{"ann": {Id: 2, Name: "ann", Since: revision}},
		})
	}
	users, newPassword := view(5), view(6)
	key := []byte("a secret of more than thirty-two bytes")
	for name, web := range map[string]*JWT{
		"simple": nil, "jwt": {check: key, sign: key, method: jwt.SigningMethodHS256, methods: []string{"HS256"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := Tokens{JWT: web, TTL: time.Hour}
			token, err := l.issue(users, users.Users["ann"])
			must.OK(t, err)
			session, err := l.session(t.Context(), users, auth.Gateway, token, &kvpb.LoginRequest{})
			must.OK(t, err)
			if u, err := l.verify(users, session.Token); u.GetName() != "ann" {
				t.Errorf("in a request: %v", err)
			}
			if _, err := l.verify(newPassword, session.Token); api.KindOf(err) != api.KindUnauthenticated {
				t.Errorf("after a password change: %v", err)
			}
			if _, err := l.holder(users, session.Token); api.KindOf(err) != api.KindUnauthenticated {
				t.Errorf("as a login: %v", err)
			}
			if _, err := l.session(t.Context(), users, auth.Gateway, session.Token, &kvpb.LoginRequest{}); api.KindOf(err) != api.KindUnauthenticated {
				t.Errorf("presented to a gateway: %v", err)
			}
			for _, from := range []string{auth.Anonymous, "2"} {
				if _, err := l.session(t.Context(), users, from, token, &kvpb.LoginRequest{}); api.KindOf(err) != api.KindPermissionDenied {
					t.Errorf("requested by %q: %v", from, err)
				}
			}
		})
	}
}
