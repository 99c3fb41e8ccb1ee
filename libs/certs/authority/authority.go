// Package authority is a small certificate authority: a folder with the CA's
// certificate and key (ca.crt, ca.key), and with those that it has made
// (NAME.crt, NAME.key). "kvorum cert" is its command line.
//
// It makes what package certs asks for: certificates of nodes, gateways and users.
// Existing files are never replaced unless that is asked for, and each file is
// written whole or not at all. It keeps the certificates that it has replaced
// (replaced.pem), so that they can be revoked (crl.pem), and it does not renew what a
// revocation list names.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/certs"
)

// How long certificates are good.
const (
	CALife = 3652 * 24 * time.Hour // ten years
	Life   = 365 * 24 * time.Hour
)

// caName begins the names of all CAs that are made here.
const caName = "Kvorum CA "

// backdate is how long before its making a certificate begins, for machines whose
// clocks are late.
const backdate = time.Hour

// Authority signs with the CA of a folder.
type Authority struct {
	dir  string
	all  []*x509.Certificate // of ca.crt, which may hold further CAs to trust
	cert *x509.Certificate
	key  crypto.Signer

	revocations []*x509.RevocationList // see ReadRevocations
}

// Create makes a CA in a folder, and the folder.
func Create(dir string, force bool) (*Authority, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	id := make([]byte, 4)
	rand.Read(id)
	now := time.Now()
	template := &x509.Certificate{
		// Programs that look for a CA by its name must not find another one.
		Subject:               pkix.Name{CommonName: caName + hex.EncodeToString(id)},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(CALife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
	}
	cert, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	a := &Authority{dir: dir, all: []*x509.Certificate{cert}, cert: cert, key: key}
	return a, writePair(a.Files(), key, a.all, force)
}

// Open opens the CA that Create has made.
func Open(dir string) (*Authority, error) {
	a := &Authority{dir: dir}
	cert, err := certs.ReadPEM(a.Files().Cert)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no CA in %s: create one with kvorum cert init, or specify its directory with --dir", dir)
	}
	if err != nil {
		return nil, err
	}
	key, err := certs.ReadPEM(a.Files().Key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the CA's key is not in %s: run this command where the key is kept, or copy the key there", a.Files().Key)
	}
	if err != nil {
		return nil, err
	}
	a.all = cert.Certs
	for _, k := range key.Keys {
		if i := slices.IndexFunc(a.all, func(c *x509.Certificate) bool { return c.IsCA && certs.Matches(c, k) }); i >= 0 {
			a.cert, a.key = a.all[i], k
			return a, nil
		}
	}
	return nil, fmt.Errorf("the key in %s does not match the CA in %s", a.Files().Key, a.Files().Cert)
}

// Files are the CA's own.
func (a *Authority) Files() certs.Files {
	return certs.Files{Cert: filepath.Join(a.dir, "ca.crt"), Key: filepath.Join(a.dir, "ca.key"), CA: filepath.Join(a.dir, "ca.crt")}
}

// Ends is when the CA does, and with it all that it has signed.
func (a *Authority) Ends() time.Time { return a.cert.NotAfter }

func sign(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
