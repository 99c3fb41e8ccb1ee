// Package authority is a small certificate authority. It lives in a directory with the CA's certificate and key (ca.crt, ca.key),
// and with the certificates and keys that it has issued (NAME.crt, NAME.key). "kvorum cert" is its command line.
//
// It issues the certificates that package certs expects for nodes, gateways and users. Existing files are replaced only on
// request, and each file is written atomically. Replaced certificates are kept (replaced.pem), so that they can still be revoked
// (crl.pem). A certificate in a revocation list is never renewed.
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

	"github.com/kvorum/kvorum/internal/certs"
)

// The lifetimes of the CA and, by default, of the certificates that it issues.
const (
	CALife = 3652 * 24 * time.Hour // ten years
	Life   = 365 * 24 * time.Hour
)

// caName is the prefix of the names of all CAs that this package creates.
const caName = "Kvorum CA "

// backdate is how long before its creation a certificate becomes valid, for machines whose clocks are behind.
const backdate = time.Hour

// Authority issues certificates with the CA in a directory.
type Authority struct {
	dir  string
	all  []*x509.Certificate // all certificates of ca.crt, which may hold further CAs to trust
	cert *x509.Certificate
	key  crypto.Signer

	revocations []*x509.RevocationList // see ReadRevocations
}

// Create creates a CA in a directory, and the directory if necessary. With force, it replaces an existing CA.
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
		// The name is unique, so that programs which look up a CA by name cannot find a different one.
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

// Files returns the paths of the CA's own certificate and key.
func (a *Authority) Files() certs.Files {
	return certs.Files{Cert: filepath.Join(a.dir, "ca.crt"), Key: filepath.Join(a.dir, "ca.key"), CA: filepath.Join(a.dir, "ca.crt")}
}

// Ends returns when the CA expires. No certificate that it has signed is valid after that.
func (a *Authority) Ends() time.Time { return a.cert.NotAfter }

func sign(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
