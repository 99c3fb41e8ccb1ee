package authority

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
)

// crlName is the file that Revoke writes.
const crlName = "crl.pem"

// Revoke adds certificates to crl.pem, the revocation list in the CA's directory. It returns the list's path, and the
// certificates that the targets selected. Without targets, it only creates the list or signs it again. If a target selects
// nothing, the list is unchanged.
//
// A target is either a name or a file. The name of a node, gateway or user selects all certificates with that name: the current
// one, and those that were renewed or reissued. A file that ends in .crt or .pem selects the certificate in the file, and all
// others with the same key.
//
// The new list also gets the entries of this CA's other revocation lists in its directory. Lists of other CAs in crl.pem are
// kept. Revoke fails if the last list that it wrote is missing and there is no later list, because the new list would then lack
// entries.
func (a *Authority) Revoke(targets ...string) (path string, revoked []*x509.Certificate, err error) {
	unlock, err := a.lock()
	if err != nil {
		return "", nil, err
	}
	defer unlock()
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return "", nil, err
	}
	issued, err := a.issued(entries)
	if err != nil {
		return "", nil, err
	}
	for _, target := range targets {
		selected, err := a.selectFrom(issued, target)
		if err != nil {
			return "", nil, err
		}
		for _, c := range selected {
			if !slices.ContainsFunc(revoked, c.Equal) {
				revoked = append(revoked, c)
			}
		}
	}
	lists, err := a.lists(entries)
	if err != nil {
		return "", nil, err
	}
	number, err := a.nextNumber(lists)
	if err != nil {
		return "", nil, err
	}
	der, err := a.signList(number, lists, revoked)
	if err != nil {
		return "", nil, err
	}
	path = filepath.Join(a.dir, crlName)
	if err := a.writeList(path, der); err != nil {
		return "", nil, err
	}
	return path, revoked, a.recordNumber(number)
}

// issued returns the certificates in the CA's directory that the CA has signed, starting with those in replaced.pem.
func (a *Authority) issued(entries []os.DirEntry) ([]*x509.Certificate, error) {
	all, err := a.replaced()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".crt" {
			continue
		}
		p, err := certs.ReadPEM(filepath.Join(a.dir, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("cannot tell which certificates were issued: %w", err)
		}
		all = append(all, p.Certs...)
	}
	return slices.DeleteFunc(all, a.isForeign), nil
}

// isForeign reports whether a certificate is a CA's, or signed by another CA.
func (a *Authority) isForeign(c *x509.Certificate) bool {
	return c.IsCA || c.CheckSignatureFrom(a.cert) != nil
}

func (a *Authority) selectFrom(issued []*x509.Certificate, target string) ([]*x509.Certificate, error) {
	named := slices.DeleteFunc(slices.Clone(issued), func(c *x509.Certificate) bool { return c.Subject.CommonName != target })
	if len(named) > 0 {
		return named, nil
	}
	if ext := filepath.Ext(target); ext != ".crt" && ext != ".pem" {
		return nil, fmt.Errorf("%s has no certificate of its CA for the name %q: give the name, or a certificate's file (.crt or .pem)", a.dir, target)
	}
	p, err := certs.ReadPEM(target)
	if err != nil {
		return nil, err
	}
	given := slices.DeleteFunc(p.Certs, a.isForeign)
	if len(given) != 1 {
		return nil, fmt.Errorf("%s has %d certificates of nodes, gateways or users that the CA in %s has signed: want one", target, len(given), a.dir)
	}
	return slices.DeleteFunc(slices.Concat(issued, given), func(c *x509.Certificate) bool {
		return !bytes.Equal(c.RawSubjectPublicKeyInfo, given[0].RawSubjectPublicKeyInfo)
	}), nil
}

// signList returns a signed revocation list in DER. The list has the entries of this CA's earlier lists, and the certificates in
// revoked.
func (a *Authority) signList(number *big.Int, earlier []*x509.RevocationList, revoked []*x509.Certificate) ([]byte, error) {
	now := time.Now()
	// Nothing publishes this list on a schedule, so no update is due while the CA is valid. That date and the prefix caName tell
	// package certs that the list never omits an earlier entry.
	list := &x509.RevocationList{Number: number, ThisUpdate: now, NextUpdate: a.cert.NotAfter}
	listed := map[string]bool{}
	add := func(e x509.RevocationListEntry) {
		if e.RevocationTime.After(now) { // the entry was made on a machine whose clock is ahead
			e.RevocationTime = now
		}
		if serial := e.SerialNumber.String(); !listed[serial] {
			listed[serial], list.RevokedCertificateEntries = true, append(list.RevokedCertificateEntries, e)
		}
	}
	for _, old := range earlier {
		if old.CheckSignatureFrom(a.cert) != nil {
			continue
		}
		for _, e := range old.RevokedCertificateEntries {
			add(e)
		}
	}
	for _, c := range revoked {
		add(x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: now})
	}
	return x509.CreateRevocationList(rand.Reader, list, a.cert, a.key)
}

// writeList replaces this CA's revocation list in a file, and keeps the lists of other CAs.
func (a *Authority) writeList(path string, der []byte) error {
	lists, err := certs.ReadCRL(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
	for _, list := range lists {
		if list.CheckSignatureFrom(a.cert) != nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list.Raw})...)
		}
	}
	return write(path, text, 0o644, true)
}
