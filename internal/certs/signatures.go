package certs

import (
	"crypto/sha256"
	"crypto/x509"
	"sync"
)

// signaturesMax bounds the cached signatures, which take 64 bytes each. A full cache is cleared.
const signaturesMax = 256

// signatures caches the certificate signatures that were found valid, by the digests of the certificate and its issuer. Validity
// depends only on those two certificates. The cache exists because the NATS routes between nodes are verified again every second,
// and repeating the cryptography would be much of an idle node's work.
var signatures = struct {
	sync.Mutex
	valid map[[2][sha256.Size]byte]bool
}{valid: map[[2][sha256.Size]byte]bool{}}

// signedBy reports whether issuer has signed c. It says nothing about trust, expiry or revocation.
func signedBy(c, issuer *x509.Certificate) bool {
	key := [2][sha256.Size]byte{sha256.Sum256(c.Raw), sha256.Sum256(issuer.Raw)}
	signatures.Lock()
	known := signatures.valid[key]
	signatures.Unlock()
	if known {
		return true
	}
	if c.CheckSignatureFrom(issuer) != nil {
		return false
	}
	signatures.Lock()
	defer signatures.Unlock()
	if len(signatures.valid) == signaturesMax {
		clear(signatures.valid)
	}
	signatures.valid[key] = true
	return true
}
