package authority

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/certs"
)

// ReadRevocations reads the revocation lists in a file. The Authority then uses them in addition to the lists in its directory.
func (a *Authority) ReadRevocations(path string) error {
	lists, err := certs.ReadCRL(path)
	a.revocations = append(a.revocations, lists...)
	return err
}

// Revoked returns the certificate files in the CA's directory whose certificates are in a revocation list. It verifies no
// signatures: a list may be from a previous CA, and a forged list could only prevent a renewal.
func (a *Authority) Revoked() (files []string, err error) {
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return nil, err
	}
	lists, err := a.lists(entries)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if len(lists) == 0 || filepath.Ext(e.Name()) != ".crt" {
			continue
		}
		path := filepath.Join(a.dir, e.Name())
		p, err := certs.ReadPEM(path)
		// Renew reports a file that cannot be read.
		if err == nil && len(p.Certs) > 0 && isListed(p.Certs[0], lists) {
			files = append(files, path)
		}
	}
	return files, nil
}

// lists returns the revocation lists in the given files of the CA's directory, and the lists from ReadRevocations.
func (a *Authority) lists(entries []os.DirEntry) ([]*x509.RevocationList, error) {
	lists := slices.Clone(a.revocations)
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".crl" && e.Name() != crlName {
			continue
		}
		more, err := certs.ReadCRL(filepath.Join(a.dir, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("cannot tell which certificates are revoked: %w", err)
		}
		lists = append(lists, more...)
	}
	return lists, nil
}

func isListed(c *x509.Certificate, lists []*x509.RevocationList) bool {
	for _, list := range lists {
		if !bytes.Equal(list.RawIssuer, c.RawIssuer) {
			continue
		}
		for _, entry := range list.RevokedCertificateEntries {
			if entry.SerialNumber.Cmp(c.SerialNumber) == 0 {
				return true
			}
		}
	}
	return false
}
