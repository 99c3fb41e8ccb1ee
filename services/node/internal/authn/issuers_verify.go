package authn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// clockSkew is how far an issuer's clock may be ahead. It does not apply to the expiry.
const clockSkew = time.Minute

// workloadAlgorithms are the accepted signature algorithms, which are all asymmetric. With HMAC, a public key would serve as the secret.
var workloadAlgorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// WorkloadIdentity is what a valid token proves.
type WorkloadIdentity struct {
	User   string // the issuer's name, a colon, and the claim
	Expiry time.Time
}

// WorkloadToken is a JWT that has not been verified yet.
type WorkloadToken struct {
	text   string
	header map[string]any
	claims jwt.MapClaims
	issuer *issuer // nil if the token's issuer is not in the file
}

// Parse decodes a JWT. It returns nil for anything else, and for the nodes' own tokens.
func (s *Issuers) Parse(text string) *WorkloadToken {
	if s == nil {
		return nil
	}
	t := &WorkloadToken{text: text, claims: jwt.MapClaims{}}
	parsed, _, err := jwt.NewParser().ParseUnverified(text, t.claims)
	if err != nil && !errors.Is(err, jwt.ErrTokenUnverifiable) { // Verify refuses an unknown algorithm
		return nil
	}
	if t.iss() == ownIssuer {
		return nil
	}
	t.header, t.issuer = parsed.Header, s.file.Load().byIssuer[t.iss()]
	return t
}

func (t *WorkloadToken) iss() string {
	iss, _ := t.claims["iss"].(string)
	return iss
}

// Listed reports whether the token names an issuer in the file.
func (t *WorkloadToken) Listed() bool { return t != nil && t.issuer != nil }

// Verify returns the identity that a token proves, or logs and returns why it is refused. If the token's key is unknown, Verify
// waits for a refresh of the issuer's keys until ctx ends. The error has the kind api.KindUnavailable if the token may be valid.
func (s *Issuers) Verify(ctx context.Context, t *WorkloadToken) (WorkloadIdentity, error) {
	id, refused := t.verify(ctx)
	if refused != nil {
		return WorkloadIdentity{}, s.refuse(t, refused)
	}
	return id, nil
}

// verify checks the claims first, so that a token that is invalid anyway causes no refresh.
func (t *WorkloadToken) verify(ctx context.Context) (WorkloadIdentity, *tokenRefusal) {
	if t.iss() == "" {
		return WorkloadIdentity{}, invalidToken("it names no issuer (iss): configure one where the token is issued")
	}
	if t.issuer == nil {
		return WorkloadIdentity{}, invalidToken("its issuer %.200q is not in the issuers file", t.iss())
	}
	algorithm, _ := t.header["alg"].(string)
	if !slices.Contains(workloadAlgorithms, algorithm) {
		return WorkloadIdentity{}, invalidToken("its algorithm %.20q is not one of %v", algorithm, workloadAlgorithms)
	}
	if _, critical := t.header["crit"]; critical {
		return WorkloadIdentity{}, invalidToken("its header requires unsupported extensions")
	}
	if _, refused := t.identity(time.Now()); refused != nil {
		return WorkloadIdentity{}, refused
	}
	if refused := t.checkSignature(ctx, algorithm); refused != nil {
		return WorkloadIdentity{}, refused
	}
	return t.identity(time.Now()) // checked again, because the token may have expired meanwhile
}

// identity checks the claims.
func (t *WorkloadToken) identity(now time.Time) (WorkloadIdentity, *tokenRefusal) {
	i := t.issuer
	audience, _ := t.claims.GetAudience() // nil if it is malformed
	expiry, _ := t.claims.GetExpirationTime()
	notBefore, malformed := t.claims.GetNotBefore()
	name, _ := t.claims[i.Claim].(string)
	verified := t.claims["email_verified"]
	switch {
	case !slices.Contains(audience, i.Audience):
		return WorkloadIdentity{}, invalidToken("its audience %.100q does not include %q", []string(audience[:min(len(audience), 4)]), i.Audience)
	case expiry == nil:
		return WorkloadIdentity{}, invalidToken("it has no expiry time (exp)")
	case !now.Before(expiry.Time):
		return WorkloadIdentity{}, invalidToken("it expired at %s", expiry.UTC().Format(time.RFC3339))
	case malformed != nil:
		return WorkloadIdentity{}, invalidToken("its start time (nbf) is not a number")
	case notBefore != nil && notBefore.After(now.Add(clockSkew)):
		return WorkloadIdentity{}, invalidToken("it is not valid before %s: check the clocks", notBefore.UTC().Format(time.RFC3339))
	case name == "":
		return WorkloadIdentity{}, invalidToken("its claim %q is missing or not a string", i.Claim)
	case i.Claim == "email" && verified != true && verified != "true": // some issuers send a string
		return WorkloadIdentity{}, invalidToken("its claim email_verified is not true")
	}
	return WorkloadIdentity{User: i.Name + ":" + name, Expiry: expiry.Time}, t.checkRequired()
}

// checkSignature uses only the issuer's keys, never a key or an address in the token's header.
func (t *WorkloadToken) checkSignature(ctx context.Context, algorithm string) *tokenRefusal {
	keyID, _ := t.header["kid"].(string)
	valid, known := t.signedBy(t.issuer.current(), keyID, algorithm)
	if !valid && !known {
		r, conclusive := t.issuer.demand(keyID)
		failed := r == nil
		if r != nil {
			select {
			case <-r.done:
				failed = r.err != nil
			case <-ctx.Done():
				failed = true
			}
		}
		valid, known = t.signedBy(t.issuer.current(), keyID, algorithm)
		switch {
		case valid || known:
		case failed:
			return undecidedToken("its key %.100q is unknown, and the issuer's keys cannot be fetched at the moment", keyID)
		case !conclusive:
			return undecidedToken("its key %.100q is unknown, and the issuer's keys are fetched at most every %s", keyID, keysRetryAfter)
		case keyID != "":
			return invalidToken("its key %.100q is not among the issuer's usable keys", keyID)
		}
	}
	if !valid {
		return invalidToken("its signature is invalid")
	}
	return nil
}

// signedBy reports whether one of the keys has signed the token (valid), and whether one of them has the token's key id (known).
func (t *WorkloadToken) signedBy(k issuerKeys, keyID, algorithm string) (valid, known bool) {
	var candidates jwt.VerificationKeySet
	for _, key := range k.all {
		named := keyID != "" && key.KeyID == keyID
		known = known || named
		if (named || keyID == "" || key.KeyID == "") && (key.Algorithm == "" || key.Algorithm == algorithm) {
			candidates.Keys = append(candidates.Keys, key.Key)
		}
	}
	_, err := jwt.Parse(t.text, func(*jwt.Token) (any, error) { return candidates, nil },
		jwt.WithValidMethods(workloadAlgorithms), jwt.WithoutClaimsValidation())
	return err == nil, known
}
