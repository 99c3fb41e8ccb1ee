package authority

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/input"
)

// replacedName is the name of the file that keeps old certificates after they were renewed or reissued. Copies of an old
// certificate stay valid, and revoking it requires its serial number.
const replacedName = "replaced.pem"

// replacedBytesMax limits replaced.pem to about 100,000 certificates.
const replacedBytesMax = 64 << 20

// keepReplaced is called before the file at path is overwritten. It appends that file's certificate, if there is one, to
// replaced.pem. It also drops expired certificates from replaced.pem.
func (a *Authority) keepReplaced(path string) error {
	old, _ := certs.ReadPEM(path) // ignore errors: --force also replaces a corrupt file
	if len(old.Certs) == 0 {
		return nil
	}
	unlock, err := a.lock()
	if err != nil {
		return err
	}
	defer unlock()
	kept, err := a.replaced()
	if err != nil {
		return err
	}
	kept = slices.DeleteFunc(kept, func(c *x509.Certificate) bool { return c.NotAfter.Before(time.Now()) })
	return write(filepath.Join(a.dir, replacedName), encode(append(kept, old.Certs[0])), 0o644, true)
}

// replaced returns the certificates that were renewed or reissued.
func (a *Authority) replaced() (all []*x509.Certificate, err error) {
	path := filepath.Join(a.dir, replacedName)
	raw, err := input.ReadRawFileUpTo(path, replacedBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: certificate %d is corrupt: %w", path, len(all)+1, err)
		}
		all = append(all, c)
	}
	if len(all) != bytes.Count(raw, []byte("-----BEGIN ")) {
		return nil, fmt.Errorf("%s: part of the file is corrupt or missing", path)
	}
	return all, nil
}
