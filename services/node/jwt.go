package node

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/internal/jwtkey"
)

// webTokens are JSON web tokens with the claims that etcd gives them, so that other programs
// can read them, or make them: username, revision (of users and roles) and exp.
type webTokens struct {
	check   any               // the key that signatures are checked with
	sign    any               // nil: the node makes none
	method  jwt.SigningMethod // of those that it makes
	methods []string          // of those that it takes
}

type webClaims struct {
	Username string `json:"username"`
	Revision uint64 `json:"revision"`
	jwt.RegisteredClaims
}

// readWebTokens reads a private key, a public key, a certificate or a shared secret.
func readWebTokens(path string) (*webTokens, error) {
	key, err := jwtkey.Read(path)
	if err != nil {
		return nil, fmt.Errorf("--jwt-key-file %s: %w", path, err)
	}
	if key.Secret != nil {
		return &webTokens{check: key.Secret, sign: key.Secret, method: jwt.SigningMethodHS256, methods: []string{"HS256", "HS384", "HS512"}}, nil
	}
	t := &webTokens{check: key.Public, sign: key.Private}
	switch k := key.Public.(type) {
	case *rsa.PublicKey:
		t.method, t.methods = jwt.SigningMethodRS256, []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	case *ecdsa.PublicKey:
		t.method = map[int]jwt.SigningMethod{256: jwt.SigningMethodES256, 384: jwt.SigningMethodES384, 521: jwt.SigningMethodES512}[k.Curve.Params().BitSize]
		if t.method == nil {
			return nil, fmt.Errorf("--jwt-key-file %s: its curve is none for tokens: use P-256", path)
		}
		t.methods = []string{t.method.Alg()}
	case ed25519.PublicKey:
		t.method, t.methods = jwt.SigningMethodEdDSA, []string{"EdDSA"}
	default:
		return nil, fmt.Errorf("--jwt-key-file %s: a %T cannot sign tokens: use RSA, ECDSA or Ed25519", path, k)
	}
	return t, nil
}

// make signs a token for a user.
func (t *webTokens) make(judge *auth.View, u *command.AuthUser, expiry time.Time) (string, error) {
	return jwt.NewWithClaims(t.method, webClaims{u.Name, judge.Settings.Revision, jwt.RegisteredClaims{Issuer: tokenIssuer, ExpiresAt: jwt.NewNumericDate(expiry)}}).SignedString(t.sign)
}

// holder is the user whom a token names, unless it is older than the ways in which that user
// can log in.
func (t *webTokens) holder(judge *auth.View, token string) (*command.AuthUser, error) {
	var claims webClaims
	_, err := jwt.ParseWithClaims(token, &claims, func(*jwt.Token) (any, error) { return t.check, nil },
		jwt.WithValidMethods(t.methods), jwt.WithExpirationRequired())
	if errors.Is(err, jwt.ErrTokenMalformed) {
		err = jwt.ErrTokenMalformed // the details can quote the token
	}
	if err != nil {
		return nil, api.Errorf(api.KindUnauthenticated, "the token is not valid: %v", err)
	}
	u := judge.Users[claims.Username]
	if u == nil || claims.Revision < u.Since {
		return nil, api.Errorf(api.KindUnauthenticated, "the token is older than the login of its user %q: log in again", claims.Username)
	}
	return u, nil
}
