package authn

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// Nodes take the tokens of whoever has the key, with a public key as well, and no others.
func TestJWT(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must.OK(t, err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	must.OK(t, err)
	publicPEM := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})
	read := func(name string, text []byte) *JWT {
		path := filepath.Join(t.TempDir(), name)
		must.WriteFile(t, path, text)
		w, err := ReadJWT(path)
		must.OK(t, err)
		return w
	}
	makes, takes := read("key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})), read("public", publicPEM)
	secret := read("secret", []byte("a secret of more than thirty-two bytes\r\n"))
	alice := &command.AuthUser{Id: 2, Name: "alice", Since: 5}
	users := auth.NewView(&auth.State{Settings: &command.AuthSettings{Enabled: true, Revision: 7}, Users: map[string]*command.AuthUser{"alice": alice}})
	hour := time.Now().Add(time.Hour)
	for _, w := range []*JWT{makes, secret} {
		token, err := w.issue(users, alice, hour)
		must.OK(t, err)
		if u, err := w.verify(users, token); u != alice {
			t.Errorf("%s: %v", w.method.Alg(), err)
		}
		if u, _ := takes.verify(users, token); (u == alice) != (w == makes) {
			t.Errorf("%s with the public key: %v", w.method.Alg(), u)
		}
	}
	claims := func(user string, revision uint64, expiry time.Time) jwtClaims {
		return jwtClaims{user, revision, jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(expiry)}}
	}
	for name, c := range map[string]struct {
		method jwt.SigningMethod
		key    any
		claims jwtClaims
	}{
		"expired":                             {jwt.SigningMethodES256, key, claims("alice", 7, time.Now().Add(-time.Second))},
		"without an end":                      {jwt.SigningMethodES256, key, jwtClaims{Username: "alice", Revision: 7}},
		"predates the current credentials":    {jwt.SigningMethodES256, key, claims("alice", 4, hour)},
		"of nobody":                           {jwt.SigningMethodES256, key, claims("bob", 7, hour)},
		"unsigned":                            {jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, claims("alice", 7, hour)},
		"signed with what everybody can know": {jwt.SigningMethodHS256, publicPEM, claims("alice", 7, hour)},
	} {
		token, err := jwt.NewWithClaims(c.method, c.claims).SignedString(c.key)
		must.OK(t, err)
		if u, err := takes.verify(users, token); api.KindOf(err) != api.KindUnauthenticated {
			t.Errorf("a token %s: %v, %v", name, u, err)
		}
	}
}
