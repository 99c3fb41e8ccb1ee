package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

func (v *verifiedCRL) encode() (text []byte) {
	for _, list := range v.lists {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list.der})...)
	}
	return text
}

// Revocations returns the revocation lists that are in effect, in PEM, and a digest of that text. The caller must not change the
// text.
func (s *Source) Revocations() (text []byte, digest string) {
	crl := s.current().crl
	if crl == nil {
		return nil, ""
	}
	return crl.shared()
}

// MergeRevocations takes the result of Revocations in another program, and treats those revocation lists as if they had been in
// effect here until now. It skips the lists that no CA in Files.CA has signed.
func (s *Source) MergeRevocations(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	parsed, err := parseCRLs(text)
	if err != nil {
		return err
	}
	s.reloading.Lock()
	defer s.reloading.Unlock()
	s.keep(parsed)
	return nil
}

// keep adds earlier revocation lists to the lists in effect, by the rules of combine. s.reloading must be locked.
func (s *Source) keep(parsed []*x509.RevocationList) {
	before := s.newest.Load()
	earlier, _ := before.signed(parsed) // ignore the lists of CAs that are not trusted here
	l := *before
	l.crl = l.crl.keeping(earlier, l.cas)
	if slices.Equal(l.crl.lists, before.crl.inEffect()) {
		return
	}
	if before.crl == nil && l.crl.missing == 0 {
		return // lists without entries would only hide that the program has no file
	}
	l.dropRevokedCAs()
	if l.revokesMoreThan(before) {
		l.removals++
	}
	s.crl.crl = l.crl
	s.newest.Store(&l)
	s.warnOfKept(&l)
}

// SaveRevocations writes the revocation lists that are in effect to a file, unless they are unchanged since the last call.
// Without Files.CRL it does nothing, because the lists then come from that file.
func (s *Source) SaveRevocations(path string) error {
	if s.files.CRL == "" {
		return nil
	}
	crl := s.current().crl
	if crl == s.saved.Load() {
		return nil
	}
	text := crl.encode()
	if len(text) > maxSavedBytes {
		return fmt.Errorf("the lists in effect have more than %d MiB: install the current list", maxSavedBytes>>20)
	}
	if len(text) > 0 {
		if err := atomicfile.Replace(path, text); err != nil {
			return err
		}
	}
	s.saved.Store(crl)
	return nil
}

// RestoreRevocations loads the revocation lists that SaveRevocations has written, and treats them as if they had been in effect
// until now. So a restart with an older list, or without one, does not make a revoked certificate valid again. Call it before the
// first handshake. It does nothing if the file does not exist.
func (s *Source) RestoreRevocations(path string) error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	parsed, err := ReadCRL(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(parsed, s.newest.Load().damaged) {
		return fmt.Errorf("%s: a list has an invalid signature", path)
	}
	s.keep(parsed)
	return nil
}

// damaged reports whether a revocation list names a trusted CA's key as its issuer, but no trusted CA has signed the list.
func (l *loaded) damaged(list *x509.RevocationList) bool {
	named := func(ca *x509.Certificate) bool { return bytes.Equal(ca.SubjectKeyId, list.AuthorityKeyId) }
	signed := func(ca *x509.Certificate) bool { return hasSigned(ca, list) }
	return len(list.AuthorityKeyId) > 0 && slices.ContainsFunc(l.cas, named) && !slices.ContainsFunc(l.cas, signed)
}
