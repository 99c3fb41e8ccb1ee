package authn

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Earlier releases sign and verify with the byte-order mark, other programs without it.
func TestJWTSecretWithByteOrderMark(t *testing.T) {
	const secret = "a secret of more than thirty-two bytes"
	path := must.TempFile(t, "key", []byte("\ufeff"+secret+"\r\n"))
	node, err := ReadJWT(path)
	must.OK(t, err)
	alice := &command.AuthUser{Id: 2, Name: "alice"}
	users := auth.NewView(&auth.State{Settings: &command.AuthSettings{Enabled: true}, Users: map[string]*command.AuthUser{"alice": alice}})
	accepts := func(verifier, issuer *JWT) bool {
		token, err := issuer.issue(users, alice, time.Now().Add(time.Hour))
		must.OK(t, err)
		u, _ := verifier.verify(users, token)
		return u == alice
	}
	with := func(key string) *JWT {
		return &JWT{check: []byte(key), sign: []byte(key), method: jwt.SigningMethodHS256, methods: node.methods}
	}
	if earlier := with("\ufeff" + secret); !accepts(node, earlier) || !accepts(earlier, node) {
		t.Error("tokens do not survive a rolling upgrade")
	}
	if !accepts(node, with(secret)) || accepts(node, with(secret+"!")) || accepts(node, with("")) {
		t.Error("want only the decoded secret to be accepted as well")
	}
}
