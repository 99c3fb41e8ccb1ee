package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// ServerConfig returns the TLS configuration for a listener that accepts clients. A client may present a certificate, which the
// CA must then have issued. Without a --ca-file, clients are not asked for a certificate. UserOf returns the user that a
// certificate names. protocols are the ALPN protocols.
//
// With a CA, each handshake gets its own configuration from GetConfigForClient, so changes to the returned configuration have no
// effect. A server that replaces GetConfigForClient, as NATS does for WebSocket, still presents the newest certificate, but does
// not ask clients for one.
func (s *Source) ServerConfig(protocols ...string) (*tls.Config, error) {
	l := s.newest.Load()
	if l.pair == nil {
		return nil, errors.New("--cert-file is missing: a server with TLS needs a certificate")
	}
	c := &tls.Config{MinVersion: l.minVersion, CipherSuites: l.suites, NextProtos: protocols, GetCertificate: s.certificate}
	if s.files.CA == "" {
		return c, nil
	}
	c.GetConfigForClient = s.perHandshake(tls.VerifyClientCertIfGiven, protocols)
	return c, nil
}

// NodeConfig returns the configuration for connections between nodes, for both the dialing and the listening side. Each side must
// present a node certificate from the CA. Host names are not verified, because nodes may reach each other at any address.
//
// VerifyConnection may be called again with the state of an established connection. It then
// fails only if the peer's CA was removed, or its certificate revoked.
func (s *Source) NodeConfig() (*tls.Config, error) {
	l := s.newest.Load()
	if l.pair == nil || l.roots == nil {
		return nil, errors.New("TLS between nodes requires --cert-file, --key-file and --ca-file")
	}
	if err := l.verifyNode(l.chain); err != nil {
		return nil, fmt.Errorf("the other nodes would reject %s: %w", s.files.Cert, err)
	}
	s.node.Store(true)
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetCertificate:       s.certificate,
		GetClientCertificate: s.clientCertificate,
		ClientAuth:           tls.RequireAnyClientCert,
		InsecureSkipVerify:   true, // VerifyConnection verifies the peer
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("the peer presented no certificate")
			}
			if err := s.current().checkRevoked(state.PeerCertificates); err != nil {
				return err
			}
			if !state.HandshakeComplete {
				return s.current().verifyNode(state.PeerCertificates)
			}
			if !s.current().issued(state.PeerCertificates) {
				return errCARemoved
			}
			return nil
		},
	}, nil
}

// ClientConfig returns the configuration for a client. The server must have a certificate for the dialed name or address, from
// the CA or, without a --ca-file, from a CA that the system trusts. The client presents its own certificate if it has one.
//
// The returned configuration keeps the CAs that were current at the call, because crypto/tls has no callback for reloading them.
// A client that reconnects should call ClientConfig for each connection, or pass the method Roots to a library that accepts a
// callback for CAs, as nats.go does.
func (s *Source) ClientConfig() *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: s.current().roots}
	if s.files.Cert != "" {
		c.GetClientCertificate = s.clientCertificate
	}
	return c
}

// Roots returns the current CAs for a client, or nil for the CAs that the system trusts. It can be passed to
// nats.ClientTLSConfig.
func (s *Source) Roots() (*x509.CertPool, error) { return s.current().roots, nil }

func (s *Source) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return s.current().pair, nil
}

func (s *Source) clientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return s.current().pair, nil
}
