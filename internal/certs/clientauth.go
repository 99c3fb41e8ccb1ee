package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/pflag"
)

// ClientAuthFlag registers --client-cert-auth.
func ClientAuthFlag(fs *pflag.FlagSet, required *bool) {
	fs.BoolVar(required, "client-cert-auth", false, "require a client certificate signed by the CA in --ca-file, whether or not authentication is enabled")
}

// CheckListener validates --client-cert-auth and --allow-plain against each other and the files.
func (f Files) CheckListener(clientCertAuth, allowPlain bool) error {
	switch {
	case clientCertAuth && allowPlain:
		return errors.New("--client-cert-auth and --allow-plain are mutually exclusive: a client without TLS has no certificate")
	case clientCertAuth && (f.Cert == "" || f.CA == ""):
		return errors.New("--client-cert-auth needs --cert-file and --ca-file")
	}
	return nil
}

// MutualConfig is like ServerConfig, for a listener that requires a client certificate from the CA.
//
// The requirement also holds for a server that ignores GetConfigForClient, as NATS does for WebSocket. On such a server, no
// callback sees both a connection and its certificate. So UserOf finds no user, and whenever a CA is removed or a certificate is
// revoked, Watch closes every connection that was opened before.
func (s *Source) MutualConfig(protocols ...string) (*tls.Config, error) {
	if err := s.files.CheckListener(true, false); err != nil {
		return nil, err
	}
	options := s.newest.Load()
	return &tls.Config{
		MinVersion: options.minVersion, CipherSuites: options.suites, NextProtos: protocols,
		GetConfigForClient: s.perHandshake(tls.RequireAndVerifyClientCert, protocols),

		ClientAuth: tls.RequireAnyClientCert, // verified below, because ClientCAs could not follow changes of the file
		VerifyConnection: func(state tls.ConnectionState) error {
			l := s.current()
			return cmp.Or(l.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth), l.checkRevoked(state.PeerCertificates))
		},
		SessionTicketsDisabled: true, // resumption would skip GetCertificate
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			conn, ok := hello.Conn.(*net.TCPConn)
			if !ok {
				return nil, fmt.Errorf("cannot track a connection of type %T", hello.Conn)
			}
			last := s.current()
			return last.pair, track(s, conn, func(l *loaded) bool { return l.removals == last.removals })
		},
	}, nil
}

// perHandshake returns a GetConfigForClient that verifies clients against the current CAs and
// tracks those that present a certificate.
func (s *Source) perHandshake(auth tls.ClientAuthType, protocols []string) func(*tls.ClientHelloInfo) (*tls.Config, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		verifiedBy := s.current()
		conn := &connRef{hello.Conn} // the tls.Conn keeps conn reachable through the returned Config
		return &tls.Config{
			MinVersion: verifiedBy.minVersion, CipherSuites: verifiedBy.suites, NextProtos: protocols, GetCertificate: s.certificate,
			ClientAuth: auth, ClientCAs: verifiedBy.roots,
			SessionTicketsDisabled: auth == tls.RequireAndVerifyClientCert, // MutualConfig has no ticket keys
			VerifyConnection: func(state tls.ConnectionState) error {
				chain, resumed := state.PeerCertificates, state.DidResume
				if len(chain) == 0 {
					return nil
				}
				if err := verifiedBy.checkRevoked(chain); err != nil {
					return err
				}
				return track(s, conn, func(l *loaded) bool {
					return (!resumed && l.removals == verifiedBy.removals) || (l.issued(chain) && l.checkRevoked(chain) == nil)
				})
			},
		}, nil
	}
}
