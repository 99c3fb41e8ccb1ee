// Package issuertest is an OpenID Connect issuer for tests, which signs whatever they ask for.
package issuertest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Audience is that of the tokens.
const Audience = "kvorum"

// Claims are those of a token.
type Claims = map[string]any

// Issuer serves discovery and one key on the loopback interface, until the test ends.
type Issuer struct {
	URL      string
	Down     atomic.Bool  // it answers every request with an error
	Requests atomic.Int64 // for its keys
	key      atomic.Pointer[jose.JSONWebKey]
}

// Start starts an issuer.
func Start(t testing.TB) *Issuer {
	i := new(Issuer)
	i.Rotate()
	server := httptest.NewUnstartedServer(i)
	i.URL = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(server.Close)
	return i
}

// ServeHTTP implements http.Handler.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/keys" {
		i.Requests.Add(1)
	}
	switch {
	case i.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/.well-known/openid-configuration":
		_ = json.NewEncoder(w).Encode(Claims{"issuer": i.URL, "jwks_uri": i.URL + "/keys"})
	case r.URL.Path == "/keys":
		_, _ = w.Write(i.Keys())
	default:
		http.NotFound(w, r)
	}
}

// Rotate replaces the key.
func (i *Issuer) Rotate() {
	i.key.Store(&jose.JSONWebKey{Key: must.OrPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: rand.Text(), Use: "sig"})
}

// Keys returns the public key as a JSON Web Key Set.
func (i *Issuer) Keys() []byte {
	return must.OrPanic(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{i.key.Load().Public()}}))
}

// Entry returns the issuer's entry in an issuers file.
func (i *Issuer) Entry(name string) string {
	return fmt.Sprintf("- name: %s\n  issuer: %s\n  audience: %s\n", name, i.URL, Audience)
}

// Token returns a token that is valid for an hour, unless the changes say otherwise. A nil value removes a claim.
func (i *Issuer) Token(subject string, changes Claims) string {
	return i.TokenWith(subject, changes, nil)
}

// TokenWith is Token with changes of the header too.
func (i *Issuer) TokenWith(subject string, changes, header Claims) string {
	key := i.key.Load()
	claims := jwt.MapClaims{"iss": i.URL, "aud": Audience, "sub": subject, "exp": time.Now().Add(time.Hour).Unix()}
	token := jwt.NewWithClaims(jwt.SigningMethodES256, claims)
	token.Header["kid"] = key.KeyID
	change(claims, changes)
	change(token.Header, header)
	return must.OrPanic(token.SignedString(key.Key))
}

func change(fields, changes Claims) {
	maps.Copy(fields, changes)
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == nil })
}
