package authority

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
)

// RenewBefore is how long before its expiry a certificate is renewed.
const RenewBefore = 30 * 24 * time.Hour

// Renew reissues the certificates that expire soon or, if all is set, every certificate. It returns the renewed files, even if it
// also returns an error. Names and private keys stay the same, so the keys may be kept elsewhere, and each renewal changes one
// file. The CA is renewed first, and only if it expires soon; the certificates that the CA has signed remain valid.
//
// A renewed certificate has a new serial number, so renewing a revoked certificate would make its key valid again. Renew
// therefore skips the certificates in the directory's revocation lists (*.crl and crl.pem) and in the lists of ReadRevocations.
// It renews nothing if a list cannot be read.
func (a *Authority) Renew(all bool, life time.Duration) (renewed []string, err error) {
	revoked, err := a.Revoked()
	if err != nil {
		return nil, err
	}
	soon := time.Now().Add(RenewBefore)
	if a.cert.NotAfter.Before(soon) {
		if err := a.renewCA(); err != nil {
			return nil, err
		}
		renewed = append(renewed, a.Files().Cert)
	}
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return renewed, err
	}
	var failed []error
	for _, e := range entries {
		path := filepath.Join(a.dir, e.Name())
		if filepath.Ext(path) != ".crt" || path == a.Files().Cert || slices.Contains(revoked, path) {
			continue
		}
		done, err := a.renew(path, all, soon, life)
		if err != nil {
			failed = append(failed, err)
		}
		if done {
			renewed = append(renewed, path)
		}
	}
	return renewed, errors.Join(failed...)
}

func (a *Authority) renewCA() error {
	now := time.Now()
	template := *a.cert
	template.SerialNumber, template.NotBefore, template.NotAfter = nil, now.Add(-backdate), now.Add(CALife)
	cert, err := sign(&template, &template, a.key.Public(), a.key)
	if err != nil {
		return err
	}
	a.all[slices.Index(a.all, a.cert)], a.cert = cert, cert
	return write(a.Files().Cert, encode(a.all), 0o644, true)
}

func (a *Authority) renew(path string, all bool, soon time.Time, life time.Duration) (bool, error) {
	p, err := certs.ReadPEM(path)
	if err != nil {
		return false, err
	}
	if len(p.Certs) == 0 || p.Certs[0].IsCA || !strings.HasPrefix(p.Certs[0].Issuer.CommonName, caName) {
		return false, nil // not a certificate that this package has issued
	}
	if len(p.Certs) != 1 || len(p.Keys) > 0 {
		return false, fmt.Errorf("%s contains more than one certificate and cannot be renewed: issue a new one", path)
	}
	old := p.Certs[0]
	if !all && old.NotAfter.After(soon) {
		return false, nil
	}
	cert, err := a.sign(&x509.Certificate{
		Subject: old.Subject, DNSNames: old.DNSNames, IPAddresses: old.IPAddresses,
		KeyUsage: old.KeyUsage, ExtKeyUsage: old.ExtKeyUsage,
	}, old.PublicKey, life)
	if err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	if err := a.keepReplaced(path); err != nil {
		return false, err
	}
	return true, write(path, encode([]*x509.Certificate{cert}), 0o644, true)
}
