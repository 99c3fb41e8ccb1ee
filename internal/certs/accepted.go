package certs

import (
	"crypto/x509"
	"errors"
	"net"
	"runtime"
	"slices"
	"weak"
)

var errCARemoved = errors.New("the CA of the peer's certificate was removed from --ca-file")

// accepted is a server-side connection that was authenticated with a client certificate.
type accepted struct {
	conn    func() net.Conn // nil once it has been garbage collected
	trusted func(*loaded) bool
}

// connRef gives a connection of any type an address for a weak pointer.
type connRef struct{ net.Conn }

// track registers a connection for closeUntrusted. A tls.Config is not told when its connection
// closes, so the entry is weak and lasts as long as conn is reachable.
func track[T any, P interface {
	*T
	net.Conn
}](s *Source, conn P, trusted func(*loaded) bool) error {
	ref := weak.Make((*T)(conn))
	entry := &accepted{trusted: trusted, conn: func() net.Conn {
		if c := ref.Value(); c != nil {
			return P(c)
		}
		return nil
	}}
	s.accepted.Store(entry, nil)
	runtime.AddCleanup((*T)(conn), s.accepted.Delete, any(entry))
	// closeUntrusted may have run since the handshake began.
	if !trusted(s.newest.Load()) {
		return errCARemoved
	}
	return nil
}

// closeUntrusted closes the accepted connections whose CA is no longer trusted.
func (s *Source) closeUntrusted() {
	closed := 0
	for key := range s.accepted.Range {
		entry := key.(*accepted)
		if c := entry.conn(); c != nil && !entry.trusted(s.newest.Load()) && c.Close() == nil {
			closed++
		}
	}
	if closed > 0 {
		s.log.Info("closed client connections: their CA was removed, or a certificate revoked", "connections", closed, "ca", s.files.CA)
	}
}

// hasCA reports whether ca is one of the trusted CAs. It compares subjects and public keys, because a renewed CA is still the
// same CA.
func (l *loaded) hasCA(ca *x509.Certificate) bool {
	return slices.ContainsFunc(l.cas, func(c *x509.Certificate) bool {
		return slices.Equal(c.RawSubject, ca.RawSubject) && slices.Equal(c.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
	})
}

// hasCAsOf reports whether l still trusts every CA of an earlier load of the files.
func (l *loaded) hasCAsOf(earlier *loaded) bool {
	return !slices.ContainsFunc(earlier.cas, func(ca *x509.Certificate) bool { return !l.hasCA(ca) })
}

// issued reports whether signatures lead from the first certificate of a chain to a trusted CA. It is for chains that a handshake
// has already verified. It ignores expiry, because renewing a certificate must not interrupt the connections that were opened
// with the old certificate.
func (l *loaded) issued(chain []*x509.Certificate) bool {
	path := []*x509.Certificate{chain[0]}
	issuers := slices.Concat(l.cas, chain[1:])
	for i := 0; i < len(path); i++ {
		if l.hasCA(path[i]) {
			return true
		}
		for _, issuer := range issuers {
			if !slices.Contains(path, issuer) && slices.Equal(path[i].RawIssuer, issuer.RawSubject) && signedBy(path[i], issuer) {
				path = append(path, issuer)
			}
		}
	}
	return false
}
