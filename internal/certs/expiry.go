package certs

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"
)

// Expiry says when a certificate expires.
type Expiry struct {
	Time time.Time
	File string
	CA   bool
}

// FirstExpiry returns the first expiry that will make handshakes fail. It considers the program's own certificate, the CAs in
// that certificate's chain, and the longest-lived of the CAs that verify peers. So a CA that expires before other trusted CAs
// counts only if it is in the chain. The result is zero without certificates.
func (s *Source) FirstExpiry() Expiry {
	l := s.current()
	first := l.issuerExpiry()
	if l.pair != nil {
		first = earlier(first, Expiry{l.pair.Leaf.NotAfter, l.files.Cert, false})
	}
	return earlier(first, Expiry{l.caEnds, l.files.CA, true})
}

// earlier returns a unless it is zero or b precedes it.
func earlier(a, b Expiry) Expiry {
	if !b.Time.IsZero() && (a.Time.IsZero() || b.Time.Before(a.Time)) {
		return b
	}
	return a
}

// issuerExpiry returns the first expiry among the CAs in the chain of the program's own certificate, as far as the files contain
// those CAs. If a CA has several certificates, the one that expires last counts.
func (l *loaded) issuerExpiry() (first Expiry) {
	if l.pair == nil {
		return first
	}
	trusted := slices.Concat(l.cas, l.inactive)
	candidates := slices.Concat(trusted, l.chain[1:])
	child := l.pair.Leaf
	for range candidates { // bounded, because CAs may have signed each other
		var issuer *x509.Certificate
		for _, ca := range candidates {
			if bytes.Equal(ca.RawSubject, child.RawIssuer) && (issuer == nil || ca.NotAfter.After(issuer.NotAfter)) && signedBy(child, ca) {
				issuer = ca
			}
		}
		if issuer == nil || issuer == child {
			break
		}
		if slices.Contains(trusted, issuer) { // the chain ends at a trusted CA
			return earlier(first, Expiry{issuer.NotAfter, l.files.CA, true})
		}
		first, child = earlier(first, Expiry{issuer.NotAfter, l.files.Cert, true}), issuer
	}
	return first
}

// FirstEnd returns a function that gives the time of the first expiry of all sources. Sources may be nil.
func FirstEnd(sources ...*Source) func() time.Time {
	return func() time.Time {
		var first Expiry
		for _, s := range sources {
			if s != nil {
				first = earlier(first, s.FirstExpiry())
			}
		}
		return first.Time
	}
}
