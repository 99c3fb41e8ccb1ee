package authn

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// JWT signs and verifies JSON Web Tokens with etcd's claims, so that other programs can read
// or issue them: username, revision (of users and roles) and exp.
type JWT struct {
	check   any               // the verification key
	sign    any               // the signing key; nil: the node only verifies
	method  jwt.SigningMethod // for signing
	methods []string          // accepted when verifying
}

type jwtClaims struct {
	Username string `json:"username"`
	Revision uint64 `json:"revision"`
	jwt.RegisteredClaims
}

// ReadJWT reads a private key, a public key, a certificate or a shared secret.
func ReadJWT(path string) (*JWT, error) {
	key, err := readJWTKey(path)
	if err != nil {
		return nil, fmt.Errorf("--jwt-key-file %s: %w", path, err)
	}
	if key.Secret != nil {
		secrets := jwt.VerificationKeySet{Keys: []jwt.VerificationKey{key.Secret}}
		if key.Decoded != nil {
			secrets.Keys = append(secrets.Keys, key.Decoded)
		}
		return &JWT{check: secrets, sign: key.Secret, method: jwt.SigningMethodHS256, methods: []string{"HS256", "HS384", "HS512"}}, nil
	}
	t := &JWT{check: key.Public, sign: key.Private}
	switch k := key.Public.(type) {
	case *rsa.PublicKey:
		t.method, t.methods = jwt.SigningMethodRS256, []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	case *ecdsa.PublicKey:
		t.method = map[int]jwt.SigningMethod{256: jwt.SigningMethodES256, 384: jwt.SigningMethodES384, 521: jwt.SigningMethodES512}[k.Curve.Params().BitSize]
		if t.method == nil {
			return nil, fmt.Errorf("--jwt-key-file %s: unsupported curve: use P-256", path)
		}
		t.methods = []string{t.method.Alg()}
	case ed25519.PublicKey:
		t.method, t.methods = jwt.SigningMethodEdDSA, []string{"EdDSA"}
	default:
		return nil, fmt.Errorf("--jwt-key-file %s: a %T cannot sign tokens: use RSA, ECDSA or Ed25519", path, k)
	}
	return t, nil
}

// issue signs a token for a user.
func (t *JWT) issue(users *auth.View, u *command.AuthUser, expiry time.Time) (string, error) {
	return jwt.NewWithClaims(t.method, jwtClaims{u.Name, users.Settings.Revision, jwt.RegisteredClaims{Issuer: tokenIssuer, ExpiresAt: jwt.NewNumericDate(expiry)}}).SignedString(t.sign)
}

// verify returns the user of a token. It fails if that user's credentials have changed since the token was issued.
func (t *JWT) verify(users *auth.View, token string) (*command.AuthUser, error) {
	var claims jwtClaims
	_, err := jwt.ParseWithClaims(token, &claims, func(*jwt.Token) (any, error) { return t.check, nil },
		jwt.WithValidMethods(t.methods), jwt.WithExpirationRequired())
	if errors.Is(err, jwt.ErrTokenMalformed) {
		err = jwt.ErrTokenMalformed // the details can quote the token
	}
	if err != nil {
		return nil, api.Errorf(api.KindUnauthenticated, "the token is not valid: %v", err)
	}
	u := users.Users[claims.Username]
	if u == nil || claims.Revision < u.Since {
		return nil, api.Errorf(api.KindUnauthenticated, "the token predates the current credentials of user %q: log in again", claims.Username)
	}
	return u, nil
}

// signed reports whether a token is signed with this key, whatever its claims.
func (t *JWT) signed(token string) bool {
	_, err := jwt.Parse(token, func(*jwt.Token) (any, error) { return t.check, nil }, jwt.WithValidMethods(t.methods), jwt.WithoutClaimsValidation())
	return err == nil
}

// LogAttrs describes the key without revealing it.
func (t *JWT) LogAttrs() []any { return []any{"algorithms", t.methods, "signing", t.sign != nil} }

// Digest returns a short hash by which nodes compare their keys, or "" if t is nil. The hash is too short to confirm a guess of a
// shared secret.
func (t *JWT) Digest() string {
	if t == nil {
		return ""
	}
	key, secret := t.sign.([]byte)
	if !secret {
		key, _ = x509.MarshalPKIXPublicKey(t.check) // cannot fail for the key types that ReadJWT accepts
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:2])
}
