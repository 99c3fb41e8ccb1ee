package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// loaded is the content of all TLS files as of one load. It never changes.
type loaded struct {
	files  Files
	pair   *tls.Certificate // nil without a certificate
	chain  []*x509.Certificate
	roots  *x509.CertPool      // nil without a CA file
	caEnds time.Time           // the expiry of the CA that expires last
	cas    []*x509.Certificate // the CA certificates that are in roots
	// inactive has the certificates of the CA file that have expired or are not yet valid.
	inactive []*x509.Certificate
	// inCAFile has all certificates of the CA file, for reloads when that file is a pipe and cannot be read again.
	inCAFile []*x509.Certificate
	// removals counts the reloads up to this one that removed a CA or revoked a certificate.
	removals int

	crl *verifiedCRL // nil without revocation lists

	minVersion uint16
	suites     []uint16 // nil: the defaults
}

// loadCert loads the private key and the certificate that matches it. The file's other certificates, in any order, are the chain.
func (l *loaded) loadCert(now time.Time) error {
	certs, err := ReadPEM(l.files.Cert)
	if err != nil {
		return fmt.Errorf("--cert-file: %w", err)
	}
	if len(certs.Certs) == 0 {
		return fmt.Errorf("--cert-file: %s holds no certificate, %s", l.files.Cert, certs.holds())
	}
	flag, path, keys := "--cert-file", l.files.Cert, certs
	if l.files.Key != "" {
		flag, path = "--key-file", l.files.Key
		if keys, err = ReadPEM(path); err != nil {
			return fmt.Errorf("%s: %w", flag, err)
		}
	}
	switch {
	case len(keys.Keys) > 0:
	case slices.Contains(keys.other, encrypted):
		return fmt.Errorf("%s: the key in %s is encrypted, which is not supported: decrypt it with: openssl pkey -in %[2]s -out NEW-FILE", flag, path)
	case l.files.Key == "":
		return fmt.Errorf("--key-file is missing, and the --cert-file %s holds no key: set both", path)
	default:
		return fmt.Errorf("--key-file: %s holds no private key, %s", path, keys.holds())
	}
	for _, key := range keys.Keys {
		i := slices.IndexFunc(certs.Certs, func(c *x509.Certificate) bool { return Matches(c, key) })
		if i < 0 {
			continue
		}
		leaf := certs.Certs[i]
		l.chain = append([]*x509.Certificate{leaf}, slices.Delete(certs.Certs, i, i+1)...)
		l.pair = &tls.Certificate{PrivateKey: key, Leaf: leaf}
		for _, c := range l.chain {
			l.pair.Certificate = append(l.pair.Certificate, c.Raw)
		}
		if err := valid(leaf, now); err != nil {
			return fmt.Errorf("--cert-file: the certificate in %s %w", l.files.Cert, err)
		}
		return nil
	}
	return fmt.Errorf("the key in %s does not match the certificate in %s: use a certificate and key that were created together", path, l.files.Cert)
}

// validityError is the error for a certificate outside its validity period. A supervisor should keep restarting the program,
// because the clock may yet be corrected, or the certificate renewed.
type validityError struct{ error }

func (validityError) RetryLater() bool { return true }

func valid(c *x509.Certificate, now time.Time) error {
	switch {
	case now.After(c.NotAfter):
		return validityError{fmt.Errorf("expired on %s: replace it, for example with kvorum cert renew", c.NotAfter.Format(day))}
	case now.Before(c.NotBefore):
		return validityError{fmt.Errorf("is not valid until %s: check this machine's clock, or wait", c.NotBefore.Format(time.RFC3339))}
	}
	return nil
}

// loadCA loads the CAs of the CA file, and ignores other certificates in it. A self-signed certificate is trusted even if it is
// not a CA.
func (l *loaded) loadCA(now time.Time) error {
	p, err := ReadPEM(l.files.CA)
	if err != nil {
		return fmt.Errorf("--ca-file: %w", err)
	}
	if len(p.Certs) == 0 {
		return fmt.Errorf("--ca-file: %s holds no certificate, %s", l.files.CA, p.holds())
	}
	return l.trust(p.Certs, now)
}

func (l *loaded) trust(inCAFile []*x509.Certificate, now time.Time) error {
	l.inCAFile, l.roots = inCAFile, x509.NewCertPool()
	var ended error
	for _, c := range inCAFile {
		if !c.IsCA && c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) != nil {
			continue
		}
		if err := valid(c, now); err != nil {
			ended, l.inactive = err, append(l.inactive, c)
			continue
		}
		l.roots.AddCert(c)
		l.cas = append(l.cas, c)
		if c.NotAfter.After(l.caEnds) {
			l.caEnds = c.NotAfter
		}
	}
	switch {
	case !l.caEnds.IsZero():
		return nil
	case ended != nil:
		return fmt.Errorf("--ca-file: the CA in %s %w", l.files.CA, ended)
	}
	return fmt.Errorf("--ca-file: the certificate in %s is not a CA certificate: use the file of the CA that signed it (ca.crt from kvorum cert)", l.files.CA)
}

// same reports whether two loads of the files have the same certificate chain, CAs and revocation lists.
func (l *loaded) same(other *loaded) bool {
	return slices.EqualFunc(l.chain, other.chain, (*x509.Certificate).Equal) && (l.roots == nil || l.roots.Equal(other.roots)) &&
		l.crl == other.crl
}

// verifiesLike reports whether the program's own certificate need not be verified again after a reload. That is so if l is the
// same as the earlier load, and the certificate's chain has not expired.
func (l *loaded) verifiesLike(earlier *loaded, now time.Time) bool {
	return l.same(earlier) && !slices.ContainsFunc(l.chain, func(c *x509.Certificate) bool { return valid(c, now) != nil })
}

// verify checks the peer's certificate chain. It never uses the system's roots, because a public CA issues certificates to
// anybody.
func (l *loaded) verify(chain []*x509.Certificate, usages ...x509.ExtKeyUsage) error {
	if l.roots == nil {
		return errors.New("cannot verify the certificate without --ca-file")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	for _, u := range usages {
		_, err := chain[0].Verify(x509.VerifyOptions{Roots: l.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{u}})
		if err != nil {
			return fmt.Errorf("the certificate of %q: %w", chain[0].Subject.CommonName, err)
		}
	}
	return nil
}

// verifyNode checks that a certificate is a node's. It must be valid for both servers and clients, since each node is both.
func (l *loaded) verifyNode(chain []*x509.Certificate) error {
	if !slices.Contains(chain[0].DNSNames, NodeName) { // an exact match: a wildcard name does not count
		return fmt.Errorf("the certificate of %q is not a node certificate, which has the DNS name %s: create one with kvorum cert node", chain[0].Subject.CommonName, NodeName)
	}
	return l.verify(chain, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
}
