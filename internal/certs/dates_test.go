package certs_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

const oneDay = 24 * time.Hour

func inDays(n int) time.Time { return time.Now().Add(time.Duration(n) * oneDay) }

// dated is a certificate with its key.
type dated struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// newDated returns a certificate that is valid between two days from now. Without an issuer it is a CA.
func newDated(name string, issuer *dated, from, to int) *dated {
	d := &dated{key: must.OrPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	d.cert = &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: inDays(from), NotAfter: inDays(to)}
	if issuer == nil {
		d.cert.IsCA, d.cert.BasicConstraintsValid, d.cert.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
		issuer = d
	} else {
		d.cert.DNSNames, d.cert.ExtKeyUsage = []string{certs.NodeName}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	}
	d.cert = must.OrPanic(x509.ParseCertificate(must.OrPanic(x509.CreateCertificate(rand.Reader, d.cert, issuer.cert, d.key.Public(), issuer.key))))
	return d
}

func (d *dated) certPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: d.cert.Raw})
}

func (d *dated) keyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must.OrPanic(x509.MarshalPKCS8PrivateKey(d.key))})
}

// list returns a revocation list whose next update is due at a time.
func (d *dated) list(due time.Time, revoked ...*dated) []byte {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: d.cert.NotBefore, NextUpdate: due}
	for _, r := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: r.cert.SerialNumber, RevocationTime: time.Now()})
	}
	return inPEM(must.OrPanic(x509.CreateRevocationList(rand.Reader, list, d.cert, d.key)))
}

// The files of a node that is between two CA rotations. On each day, one more of their dates has passed.
func TestEveryDate(t *testing.T) {
	for _, c := range []struct {
		passed         string
		day            int
		start, warning string // parts of the error and of the warning at a start
		accepted       string // the CAs whose certificates a running node accepts
	}{
		{"nothing", 1, "", "", "previous current"},
		{"the previous CA's list", 101, "", "was due for an update", "previous current"},
		{"the previous CA", 201, "", "", "current"},
		{"the start of the next CA", 301, "", "", "current next"},
		{"the current CA's list", 401, "", "was due for an update", "current next"},
		{"two weeks before the certificate's end", 490, "", "expires on", "current next"},
		{"the certificate", 501, "--cert-file: the certificate", "", "current next"},
		{"the current CA", 601, "--cert-file: the certificate", "", "next"},
		{"all CAs", 701, "--cert-file: the certificate", "", ""},
	} {
		t.Run(c.passed, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				previous, current, next := newDated("previous", nil, -1, 200), newDated("current", nil, -1, 600), newDated("next", nil, 300, 700)
				node := newDated("node", current, -1, 500)
				otherLists, due := slices.Concat(previous.list(inDays(100)), next.list(inDays(700))), inDays(400)
				files := certs.Files{
					Cert: temp(t, slices.Concat(node.certPEM(), node.keyPEM())),
					CA:   temp(t, slices.Concat(previous.certPEM(), current.certPEM(), next.certPEM())),
					CRL:  temp(t, slices.Concat(otherLists, current.list(due))),
				}
				running, _ := load(t, files)
				verify := configOrFatal(t)(running.NodeConfig()).VerifyConnection
				peerError := func(peer *dated) error {
					return verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{peer.cert}})
				}
				stolen := newDated("stolen", current, -1, 800)
				for range c.day { // it reloads its files all the time
					time.Sleep(oneDay)
					if time.Now().YearDay()%25 == 0 {
						running.CloseUntrusted()
					}
				}

				var accepted []string
				for _, ca := range []*dated{previous, current, next} {
					if peerError(newDated("peer", ca, -1, 1)) == nil {
						accepted = append(accepted, ca.cert.Subject.CommonName)
					}
				}
				if got := strings.Join(accepted, " "); got != c.accepted {
					t.Errorf("it accepts the certificates of %q, want %q", got, c.accepted)
				}
				must.WriteFile(t, files.CRL, slices.Concat(otherLists, current.list(due, stolen)))
				if err := peerError(stolen); err == nil || c.accepted != "" && !strings.Contains(err.Error(), "is revoked") {
					t.Errorf("a new revocation: %v", err)
				}
				warning, err := files.Check()
				if (err == nil) != (c.start == "") || !strings.Contains(text(err), c.start) || (warning == "") != (c.warning == "") || !strings.Contains(warning, c.warning) {
					t.Errorf("at a start: the error %v, and the warning %q", err, warning)
				}
				renewed := newDated("node", next, -1, 100)
				must.WriteFile(t, files.Cert, slices.Concat(renewed.certPEM(), renewed.keyPEM()))
				_, err = files.Check()
				if (err != nil) != (c.accepted == "") {
					t.Errorf("at a start with a renewed certificate: %v", err)
				}
			})
		})
	}
}

func TestIssuerExpiresBeforeTheCertificate(t *testing.T) {
	issuer, other := newDated("issuer", nil, -1, 7), newDated("other", nil, -1, 600)
	node := newDated("node", issuer, -1, 300)
	own := slices.Concat(node.certPEM(), node.keyPEM())
	for where, files := range map[string]certs.Files{
		"chain":   {Cert: temp(t, slices.Concat(own, issuer.certPEM())), CA: temp(t, other.certPEM())},
		"CA file": {Cert: temp(t, own), CA: temp(t, slices.Concat(issuer.certPEM(), other.certPEM()))},
	} {
		if warning, err := files.Check(); err != nil || !strings.Contains(warning, "the CA that signed") {
			t.Errorf("with the issuer in the %s: %q, %v", where, warning, err)
		}
	}
}
