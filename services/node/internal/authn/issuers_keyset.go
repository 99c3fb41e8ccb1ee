package authn

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

const (
	// keysMax bounds the keys of one issuer, all of which are tried for a token without a key id.
	keysMax    = 256
	rsaBitsMin = 2048
)

var (
	base64Members = []string{"n", "e", "x", "y"}
	keyMembers    = append([]string{"kty", "kid", "use", "alg", "crv"}, base64Members...)
	// toBase64URL converts padded and standard base64, which go-jose refuses.
	toBase64URL = strings.NewReplacer("=", "", "+", "-", "/", "_")
)

// errNoKeys is the error for a well-formed key set that has no usable key. Unlike other errors of a refresh, it makes the node
// drop the issuer's known keys.
var errNoKeys = errors.New("no key is usable")

// parseKeySet returns the public signature keys of a JSON Web Key Set. As RFC 7517 recommends, it
// skips the keys that it cannot use.
func parseKeySet(text []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want {"keys":[...]}`)
	}
	if len(set.Keys) > keysMax {
		return nil, fmt.Errorf("%d keys, more than %d", len(set.Keys), keysMax)
	}
	keys, skipped := []jose.JSONWebKey{}, errors.New("the set is empty")
	for n, raw := range set.Keys {
		if key, err := parseWebKey(raw); err == nil {
			keys = append(keys, key)
		} else if n == 0 {
			skipped = fmt.Errorf("key 1 of %d: %.200s", len(set.Keys), err.Error())
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: %w", errNoKeys, skipped)
	}
	return keys, nil
}

// parseWebKey parses a JSON Web Key, and ignores all JSON members except those that make up the public key. Issuers publish
// certificates (x5c) and thumbprints (x5t) that go-jose would refuse, and this package does not need them.
func parseWebKey(raw []byte) (key jose.JSONWebKey, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return key, err
	}
	maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool { return !slices.Contains(keyMembers, name) })
	for _, name := range base64Members {
		if text := ""; json.Unmarshal(members[name], &text) == nil && text != "" {
			members[name], _ = json.Marshal(toBase64URL.Replace(text)) // it cannot fail for a string
		}
	}
	if raw, err = json.Marshal(members); err == nil {
		err = key.UnmarshalJSON(raw)
	}
	if err != nil {
		return key, err
	}
	if key.Use != "" && key.Use != "sig" && key.Use != "jwt-svid" { // jwt-svid is used by SPIFFE
		return key, fmt.Errorf("its use is %q", key.Use)
	}
	if key.Algorithm != "" && !slices.Contains(workloadAlgorithms, key.Algorithm) {
		return key, fmt.Errorf("its algorithm is %q", key.Algorithm)
	}
	switch k := key.Key.(type) {
	case *rsa.PublicKey:
		if k.N.BitLen() < rsaBitsMin {
			return key, fmt.Errorf("it has %d bits, fewer than %d", k.N.BitLen(), rsaBitsMin)
		}
	case *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		return key, errors.New("it is not an RSA, ECDSA or Ed25519 key")
	}
	return jose.JSONWebKey{Key: key.Key, KeyID: key.KeyID, Algorithm: key.Algorithm}, nil
}
