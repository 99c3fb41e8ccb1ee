package certs

import (
	"crypto/sha256"
	"crypto/x509"
	"os"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/input"
)

// crlCache keeps the periodic reload cheap for a revocation list of many megabytes. The file is
// parsed and verified again only if its content or the CAs have changed. The zero value is empty.
type crlCache struct {
	info   os.FileInfo // the file's metadata, taken before the last read
	readAt time.Time
	sum    [sha256.Size]byte

	cas, inactive []*x509.Certificate

	// inEffect has the current revocation lists. A changed file must not undo their revocations.
	inEffect []*signedList

	// crl and err are the result of verifyCRL for the file content with the digest c.sum, and the CAs in c.cas and c.inactive.
	crl *verifiedCRL
	err error
}

// load returns the revocation lists in l.files.CRL, verified with l's CAs.
func (c *crlCache) load(l *loaded, now time.Time) (*verifiedCRL, error) {
	sameCAs := slices.EqualFunc(c.cas, l.cas, (*x509.Certificate).Equal) && slices.EqualFunc(c.inactive, l.inactive, (*x509.Certificate).Equal)
	info, _ := os.Stat(l.files.CRL) // if this fails, so does the read below
	if sameCAs && c.recentlyRead(info, now) {
		return c.crl, c.err
	}
	raw, err := input.ReadRawFileUpTo(l.files.CRL, maxCRLBytes)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(raw); !sameCAs || sum != c.sum {
		c.sum, c.cas, c.inactive = sum, l.cas, l.inactive
		c.crl, c.err = l.verifyCRL(raw, c.inEffect)
	}
	c.info, c.readAt = info, now
	return c.crl, c.err
}

// recentlyRead reports whether reading the file can be skipped. An unchanged size and modification time do not prove that the
// content is unchanged, so the file is skipped only for a limited time: one reloadEvery for each MiB of its size.
func (c *crlCache) recentlyRead(info os.FileInfo, now time.Time) bool {
	return info != nil && c.info != nil && os.SameFile(info, c.info) && info.Size() == c.info.Size() && info.ModTime().Equal(c.info.ModTime()) &&
		now.Sub(c.readAt) < time.Duration(info.Size()>>20)*reloadEvery
}
