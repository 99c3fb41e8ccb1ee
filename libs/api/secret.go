package api

import (
	"crypto/sha256"
	"encoding/hex"
)

// SecretToken derives a NATS login token from the cluster secret. principal is "system" or "gateway", which are built-in
// identities and not users. The token does not reveal the secret.
func SecretToken(principal, secret string) string {
	sum := sha256.Sum256([]byte("kvorum " + principal + " login\x00" + secret))
	return "kv-" + principal + "-" + hex.EncodeToString(sum[:])
}
