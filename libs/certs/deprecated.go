package certs

import "time"

// Ends is when the certificate does; zero without one.
//
// Deprecated: use FirstExpiry, which also covers the CAs.
func (s *Source) Ends() (end time.Time) {
	if l := s.current(); l.pair != nil {
		end = l.pair.Leaf.NotAfter
	}
	return end
}
