package certs

import "time"

// ReloadEvery replaces how often files are looked at.
func (s *Source) ReloadEvery(d time.Duration) {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	s.every = d
}

// Parse reads the content of a file.
var Parse = parse

// ParseCRLs reads the content of a --crl-file.
var ParseCRLs = parseCRLs

// CloseUntrusted is one round of Watch.
func (s *Source) CloseUntrusted() {
	s.current()
	s.closeUntrusted()
}

// Tracked counts the tracked connections.
func (s *Source) Tracked() (n int) {
	for range s.accepted.Range {
		n++
	}
	return n
}

// SignedBy checks a signature, or remembers it.
var SignedBy = signedBy
