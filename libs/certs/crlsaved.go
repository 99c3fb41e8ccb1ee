package certs

import (
	"encoding/pem"
	"errors"
	"io/fs"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// SaveRevocations writes the revocation lists that are in effect to a file, unless they are
// unchanged since the last call.
func (s *Source) SaveRevocations(path string) error {
	crl := s.current().crl
	if crl == s.saved.Load() {
		return nil
	}
	var text []byte
	for _, list := range crl.lists {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list.der})...)
	}
	if len(text) > 0 {
		if err := atomicfile.Replace(path, text); err != nil {
			return err
		}
	}
	s.saved.Store(crl)
	return nil
}

// RestoreRevocations treats the lists that SaveRevocations has written as if they had been in effect until
// now, so that a restart with an older list readmits nobody. Call it before the first handshake. It does
// nothing without that file. Without Files.CRL, it only sets Trust.Unapplied.
func (s *Source) RestoreRevocations(path string) error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	l := *s.newest.Load()
	parsed, err := ReadCRL(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	earlier, _ := l.signed(parsed) // the others are of CAs that have been removed
	if l.crl == nil {
		if combine(nil, earlier, l.cas).missing > 0 {
			s.unapplied.Store(&path)
			s.log.Warn("revoked certificates work again, because --crl-file is no longer set", "saved", path)
		}
		return nil
	}
	l.crl = l.crl.keeping(earlier, l.cas)
	l.dropRevokedCAs()
	s.crl.crl = l.crl
	s.newest.Store(&l)
	s.warnOfKept(&l)
	return nil
}
