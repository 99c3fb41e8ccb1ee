package certs

import (
	"crypto/x509"
	"math/big"
	"time"
)

// Trust describes which peers a Source accepts, and where that differs from its files.
type Trust struct {
	Files Files
	CAs   []TrustedCA
	// Failure is why the files cannot be reloaded, or nil.
	Failure error
	// Kept counts the revocations that stay in effect although Files.CRL no longer lists them, or is not set.
	Kept int
	// MissingBase is the number of the full list that a delta list in Files.CRL needs, if that file lacks it.
	MissingBase *big.Int
	// Overdue is the time at which a revocation list was due for an update. It is zero if no list is overdue.
	Overdue time.Time
}

// TrustedCA is a CA with the revocations that apply to it. If the CA has no revocation list, only Certificate is set.
type TrustedCA struct {
	Certificate *x509.Certificate
	Revoked     int
	Digest      [32]byte  // a digest of the revoked serial numbers
	Number      *big.Int  // the number of the newest list in Files.CRL, or else of an earlier list that stays in effect
	Issued      time.Time // when the list with that Number was issued
}

// Trust returns the CAs and revocations that are in effect now.
func (s *Source) Trust() Trust {
	l := s.current()
	t := Trust{Files: s.files}
	if failure := s.failure.Load(); failure != nil {
		t.Failure = *failure
	}
	var byCA map[string]*revokedByCA
	if l.crl != nil {
		t.Kept, t.MissingBase = l.crl.missing, l.crl.missingBase
		byCA = l.crl.byCA
	}
	if l.crl.overdue(time.Now()) {
		t.Overdue = l.crl.due
	}
	for _, c := range l.cas {
		ca := TrustedCA{Certificate: c}
		if r := byCA[string(c.RawSubjectPublicKeyInfo)]; r != nil {
			ca.Revoked, ca.Digest, ca.Number, ca.Issued = r.count, r.digest, r.newest.number, r.newest.issued
		}
		t.CAs = append(t.CAs, ca)
	}
	return t
}
