package issuers

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"
)

const (
	// keysMax bounds the keys of one issuer, all of which are tried for a token without a key id.
	keysMax    = 256
	rsaBitsMin = 2048
)

// parseKeys returns the public signature keys of a JSON Web Key Set. As RFC 7517 recommends, it
// skips the keys that it cannot use.
func parseKeys(text []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want {"keys":[...]}`)
	}
	if len(set.Keys) > keysMax {
		return nil, fmt.Errorf("%d keys, more than %d", len(set.Keys), keysMax)
	}
	keys := []jose.JSONWebKey{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		if public := key.Public().Key; usable(public) {
			keys = append(keys, jose.JSONWebKey{Key: public, KeyID: key.KeyID, Algorithm: key.Algorithm})
		}
	}
	return keys, nil
}

func usable(public any) bool {
	switch k := public.(type) {
	case *rsa.PublicKey:
		return k.N.BitLen() >= rsaBitsMin
	case *ecdsa.PublicKey, ed25519.PublicKey:
		return true
	}
	return false
}
