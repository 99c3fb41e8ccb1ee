package certs

import "time"

// Ends returns when the certificate expires, or the zero time if there is none.
//
// Deprecated: use FirstExpiry, which also covers the CAs.
func (s *Source) Ends() (end time.Time) {
	if l := s.current(); l.pair != nil {
		end = l.pair.Leaf.NotAfter
	}
	return end
}
