// Package pki renews the certificates of a running test cluster and rotates its CA, in the
// steps of docs/operate/security.md.
package pki

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// PKI is a directory with a CA, its certificates, and the bundle of trusted CAs.
type PKI struct {
	dir      string
	lifetime time.Duration // of certificates
	issuer   *authority.Authority
	newest   []byte // certificate of the issuer
}

// New creates a CA and issues the certificates.
func New(dir string, lifetime time.Duration, requests ...authority.Request) (*PKI, error) {
	p := &PKI{dir: dir, lifetime: lifetime}
	if err := p.AddCA(); err != nil {
		return nil, err
	}
	for _, r := range requests {
		r.Life = lifetime
		if _, err := p.issuer.Issue(r, false); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Bundle is the file of trusted CAs.
func (p *PKI) Bundle() string { return filepath.Join(p.dir, "trusted.pem") }

func (p *PKI) pair(name string) (cert, key string) {
	return filepath.Join(p.dir, name+".crt"), filepath.Join(p.dir, name+".key")
}

// Flags make a program use the named certificate.
func (p *PKI) Flags(name string) []string {
	cert, key := p.pair(name)
	return []string{"--cert-file", cert, "--key-file", key, "--ca-file", p.Bundle()}
}

// Renew has the newest CA sign all certificates again. Keys stay, so a program that starts
// meanwhile always finds a matching pair.
func (p *PKI) Renew() error {
	_, err := p.issuer.Renew(true, p.lifetime)
	return err
}

// AddCA creates a CA and trusts it beside the previous one.
func (p *PKI) AddCA() (err error) {
	previous := p.newest
	if p.issuer, err = authority.Create(p.dir, true); err != nil {
		return err
	}
	if p.newest, err = os.ReadFile(p.issuer.Files().Cert); err != nil {
		return err
	}
	return atomicfile.Replace(p.Bundle(), slices.Concat(p.newest, previous))
}

// RemoveOldCA trusts only the newest CA.
func (p *PKI) RemoveOldCA() error { return atomicfile.Replace(p.Bundle(), p.newest) }

// ClientConfig reads the current files at each handshake. With an empty name, the client has no
// certificate.
func (p *PKI) ClientConfig(name string) *tls.Config {
	// RootCAs cannot change, so verify replaces the standard verification.
	c := &tls.Config{InsecureSkipVerify: true, VerifyConnection: p.verify}
	if name != "" {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert, err := tls.LoadX509KeyPair(p.pair(name))
			return &cert, err
		}
	}
	return c
}

func (p *PKI) verify(s tls.ConnectionState) error {
	bundle, err := os.ReadFile(p.Bundle())
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(bundle)
	_, err = s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots})
	return err
}
