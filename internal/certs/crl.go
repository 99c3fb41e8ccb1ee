package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/input"
)

// revocation identifies a revoked certificate. It identifies the issuer by its key instead of its name, because CAs can share a
// name.
type revocation struct{ issuerKey, serial string }

// maxCRLBytes limits a file of revocation lists. In PEM, that is about a million certificates.
const maxCRLBytes = 64 << 20

// maxSavedBytes limits the size of the file that SaveRevocations writes. That file also has the earlier revocation lists that
// stay in effect, and is in PEM, which is a third larger than DER.
const maxSavedBytes = 2 * maxCRLBytes

// loadCRL applies the revocation lists. A CA that is revoked itself is no longer trusted.
func (l *loaded) loadCRL(cache *crlCache, now time.Time) (err error) {
	if l.roots == nil {
		return errors.New("a revocation list is checked only for certificates that --ca-file verifies: set that, and on a console --client-cert-auth")
	}
	if l.crl, err = cache.load(l, now); err != nil {
		return err
	}
	l.dropRevokedCAs()
	return nil
}

// verifyCRL parses the revocation lists in raw, and combines them with earlier, the lists that were in effect so far. Each list
// must be signed by a CA in the CA file. If the lists come from Files.GatewaysCRL, other lists are skipped instead.
func (l *loaded) verifyCRL(raw []byte, earlier []*signedList) (*verifiedCRL, error) {
	parsed, err := parseCRLs(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.files.CRL, err)
	}
	lists, foreign := l.signed(parsed)
	if len(foreign) > 0 && l.files.GatewaysCRL == "" {
		return nil, fmt.Errorf("the list of %q in %s is not signed by a CA in %s", foreign[0], l.files.CRL, l.files.CA)
	}
	v := combine(lists, earlier, l.cas)
	v.skipped = foreign
	return v, nil
}

// signed returns the revocation lists that a CA in the CA file has signed, and the issuer names of the other lists. It accepts a
// CA outside its validity period: the list of such a CA still applies, and must not prevent the other lists from loading.
func (l *loaded) signed(parsed []*x509.RevocationList) (lists []*signedList, foreign []string) {
	signers := slices.Concat(l.cas, l.inactive)
	for _, list := range parsed {
		if i := slices.IndexFunc(signers, func(ca *x509.Certificate) bool { return hasSigned(ca, list) }); i >= 0 {
			lists = append(lists, newSignedList(list, signers[i]))
		} else {
			foreign = append(foreign, list.Issuer.String())
		}
	}
	return lists, foreign
}

func (l *loaded) dropRevokedCAs() {
	l.cas, l.roots = slices.DeleteFunc(slices.Clone(l.cas), l.isRevoked), x509.NewCertPool()
	for _, ca := range l.cas {
		l.roots.AddCert(ca)
	}
}

func hasSigned(ca *x509.Certificate, list *x509.RevocationList) bool {
	return bytes.Equal(ca.RawSubject, list.RawIssuer) && ca.CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) == nil
}

// ReadCRL reads a file with one revocation list in DER, or any number in PEM. It verifies no signatures.
func ReadCRL(path string) ([]*x509.RevocationList, error) {
	raw, err := input.ReadRawFileUpTo(path, maxSavedBytes)
	if err != nil {
		return nil, err
	}
	lists, err := parseCRLs(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return lists, nil
}

// parseCRLs parses one list in DER, or any number in PEM. Any invalid block is an error.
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
	return slices.ContainsFunc(l.crl.inEffect(), func(list *signedList) bool {
		return l.crl.revoked[revocation{list.signerKey, c.SerialNumber.String()}] &&
			list.signer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
	})
}

// checkRevoked fails if a certificate of a peer's chain is revoked.
func (l *loaded) checkRevoked(chain []*x509.Certificate) error {
	if i := slices.IndexFunc(chain, l.isRevoked); i >= 0 {
		return fmt.Errorf("the certificate of %q with serial number %X is revoked in %s",
			chain[i].Subject.CommonName, chain[i].SerialNumber, cmp.Or(l.files.CRL, "an earlier revocation list"))
	}
	return nil
}

// revokesMoreThan reports whether l revokes a certificate that an earlier load of the files did not revoke.
func (l *loaded) revokesMoreThan(earlier *loaded) bool {
	if l.crl == earlier.crl {
		return false
	}
	for r := range l.crl.revoked {
		if earlier.crl == nil || !earlier.crl.revoked[r] {
			return true
		}
	}
	return false
}
