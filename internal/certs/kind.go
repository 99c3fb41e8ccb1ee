package certs

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// The DNS names that all certificates of a kind share. Names below .kvorum do not
// exist in the DNS.
const (
	NodeName    = "node.kvorum"
	GatewayName = "gateway.kvorum"
)

// Kind is what a certificate is for.
type Kind string

// The kinds of certificates.
const (
	CA      Kind = "CA"
	Node    Kind = "node"
	Gateway Kind = "gateway"
	User    Kind = "user"
)

// KindOf returns the kind of a certificate.
func KindOf(c *x509.Certificate) Kind {
	switch {
	case c.IsCA:
		return CA
	case slices.Contains(c.DNSNames, NodeName):
		return Node
	case slices.Contains(c.DNSNames, GatewayName):
		return Gateway
	}
	return User
}

// UserOf returns the user whose certificate a client has presented to a server with a ServerConfig. It returns "" without a
// certificate, and for the certificates of nodes and gateways, whose common names are not user names.
func UserOf(state tls.ConnectionState) string {
	if len(state.VerifiedChains) == 0 || KindOf(state.VerifiedChains[0][0]) != User {
		return ""
	}
	return state.VerifiedChains[0][0].Subject.CommonName
}
