// Package authn authenticates a node's connections and requests, and closes connections whose rights
// have been revoked. Authorization is decided in internal/core/auth.
//
// # Workload tokens
//
// [Issuers] verifies workload tokens: the JWTs that Kubernetes and OpenID Connect providers
// give to programs. The issuers are listed in a YAML file, which is read again when it changes.
//
// Each issuer's public keys are fetched in the background. They are saved in the data directory, because the issuer may be a
// Kubernetes API server that stores its data in this cluster. Nothing waits for an issuer, except the verification of a token
// whose key is unknown. The caller must check whether a token's user exists.
package authn
