package watchstate

import "github.com/kvorum/kvorum/libs/api"

// Confirmation is what a reply of the fan-out says about the watched range after Since,
// up to Through. It is a fact of the history, so it holds in every epoch.
type Confirmation struct {
	Since, Through api.Position
	// Changed: the range may have an event there. Otherwise it has none.
	Changed bool
}

// Unconfirmed reports whether the watch needs a Confirmation, and since which position.
// It does when progress has passed that position, and when no progress arrives, which the
// caller says with silent. Call it every few seconds.
func (s *State) Unconfirmed(silent bool) (since api.Position, ok bool) {
	return s.have, !s.want && (silent || s.published.After(s.have))
}

// Confirm moves the position over a stretch without events. If there may be one that has
// not arrived, it reports missed, and the watch asks for the history.
func (s *State) Confirm(c Confirmation) (missed bool) {
	switch {
	case !s.begun || c.Since.After(s.have) || !c.Through.After(s.have):
	case !c.Changed:
		if !api.End(s.have.Revision).After(c.Through) {
			s.complete()
		}
		s.have = c.Through
	case c.Since == s.have && !s.want: // else the change may have arrived meanwhile
		s.want, s.herd = true, true
		return true
	}
	return false
}
