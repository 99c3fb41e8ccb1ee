package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/input/textfile"
)

// revocation identifies a certificate. CAs can share a name, so it has the issuer's key.
type revocation struct{ issuerKey, serial string }

// maxCRLBytes limits a file of revocation lists. In PEM, that is about a million certificates.
const maxCRLBytes = 64 << 20

// verifiedCRL is the content of a file of revocation lists. It never changes.
type verifiedCRL struct {
	revoked map[revocation]bool
	signers []*x509.Certificate
	due     time.Time // the earliest next update of a list
	skipped []string  // the issuers of the lists in Files.GatewaysCRL that do not apply
}

// loadCRL applies the revocation lists. A CA that is revoked itself is no longer trusted.
func (l *loaded) loadCRL(cache *crlCache, now time.Time) (err error) {
	if l.roots == nil {
		return errors.New("a revocation list is checked only for certificates that --ca-file verifies: set that, and on a console --client-cert-auth")
	}
	if l.crl, err = cache.load(l, now); err != nil {
		return err
	}
	l.revoked, l.crlCAs, l.crlEnds = l.crl.revoked, l.crl.signers, l.crl.due
	l.dropRevokedCAs()
	return nil
}

// verifyCRL parses revocation lists, each of which a CA in the CA file must have signed, except in
// Files.GatewaysCRL. That CA may be outside its validity period: its list must not keep the others
// from being loaded, and still applies.
func (l *loaded) verifyCRL(raw []byte) (*verifiedCRL, error) {
	lists, err := parseCRLs(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.files.CRL, err)
	}
	v := &verifiedCRL{revoked: map[revocation]bool{}}
	signers := slices.Concat(l.cas, l.inactive)
	for _, list := range lists {
		i := slices.IndexFunc(signers, func(ca *x509.Certificate) bool { return signedList(ca, list) })
		if i < 0 && l.files.GatewaysCRL != "" {
			v.skipped = append(v.skipped, list.Issuer.String())
			continue
		}
		if i < 0 {
			return nil, fmt.Errorf("the list of %q in %s is not signed by a CA in %s", list.Issuer, l.files.CRL, l.files.CA)
		}
		v.signers = append(v.signers, signers[i])
		issuerKey := string(signers[i].RawSubjectPublicKeyInfo)
		for _, entry := range list.RevokedCertificateEntries {
			v.revoked[revocation{issuerKey, entry.SerialNumber.String()}] = true
		}
		// Nobody updates the list of an expired CA, so that is not warned of.
		next := list.NextUpdate
		if i < len(l.cas) && !next.IsZero() && (v.due.IsZero() || next.Before(v.due)) {
			v.due = next
		}
	}
	return v, nil
}

func (l *loaded) dropRevokedCAs() {
	l.cas, l.roots = slices.DeleteFunc(slices.Clone(l.cas), l.isRevoked), x509.NewCertPool()
	for _, ca := range l.cas {
		l.roots.AddCert(ca)
	}
}

func signedList(ca *x509.Certificate, list *x509.RevocationList) bool {
	return bytes.Equal(ca.RawSubject, list.RawIssuer) && ca.CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) == nil
}

// ReadCRL reads a file with one revocation list in DER, or any number in PEM. It verifies no signatures.
func ReadCRL(path string) ([]*x509.RevocationList, error) {
	raw, err := textfile.ReadRawUpTo(path, maxCRLBytes)
	if err != nil {
		return nil, err
	}
	lists, err := parseCRLs(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return lists, nil
}

// parseCRLs reads one list in DER, or any number in PEM. It skips nothing.
func parseCRLs(raw []byte) (lists []*x509.RevocationList, err error) {
	if list, err := x509.ParseRevocationList(raw); err == nil && len(list.Raw) == len(raw) {
		return []*x509.RevocationList{list}, nil
	}
	raw = plain(raw)
	for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("block %d (%s) is not a valid revocation list: %w", len(lists)+1, block.Type, err)
		}
		lists = append(lists, list)
	}
	if len(lists) == 0 || len(lists) != max(bytes.Count(raw, []byte("-----BEGIN ")), bytes.Count(raw, []byte("-----END "))) {
		return nil, errors.New("the file is not a complete revocation list in PEM or DER")
	}
	return lists, nil
}

func (l *loaded) isRevoked(c *x509.Certificate) bool {
	return slices.ContainsFunc(l.crlCAs, func(ca *x509.Certificate) bool {
		return l.revoked[revocation{string(ca.RawSubjectPublicKeyInfo), c.SerialNumber.String()}] &&
			ca.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
	})
}

// checkRevoked fails if a certificate of a peer's chain is revoked.
func (l *loaded) checkRevoked(chain []*x509.Certificate) error {
	if i := slices.IndexFunc(chain, l.isRevoked); i >= 0 {
		return fmt.Errorf("the certificate of %q with serial number %X is revoked in %s", chain[i].Subject.CommonName, chain[i].SerialNumber, l.files.CRL)
	}
	return nil
}

// revokesMoreThan reports whether a certificate has been revoked since earlier.
func (l *loaded) revokesMoreThan(earlier *loaded) bool {
	if l.crl == earlier.crl {
		return false
	}
	for r := range l.revoked {
		if !earlier.revoked[r] {
			return true
		}
	}
	return false
}
