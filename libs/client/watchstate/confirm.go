package watchstate

import "github.com/kvorum/kvorum/libs/api"

// Confirmation is the watch fan-out's statement of whether the watched range has changed after Since and up to Through. It is a
// fact about the store's history, so it stays valid after an interruption.
type Confirmation struct {
	Since, Through api.Position
	// Changed means that the range may have an event between the two positions. Otherwise it has none.
	Changed bool
}

// Unconfirmed reports whether the watch needs a Confirmation, and from which position. The watch needs one if progress messages
// have announced a position beyond the watch's own. It also needs one if silent is set, which means that no progress messages
// arrive. Call Unconfirmed every few seconds.
func (s *State) Unconfirmed(silent bool) (since api.Position, ok bool) {
	return s.have, !s.want && (silent || s.published.After(s.have))
}

// Confirm advances the watch's position if c shows that the range has not changed. If the watch may have missed an event, Confirm
// returns true, and the watch asks for the history.
func (s *State) Confirm(c Confirmation) (missed bool) {
	switch {
	case !s.begun || c.Since.After(s.have) || !c.Through.After(s.have):
	case !c.Changed:
		if !api.End(s.have.Revision).After(c.Through) {
			s.complete()
		}
		s.have = c.Through
	case c.Since == s.have && !s.want: // if the watch's position has moved past c.Since, the change may have arrived already
		s.want, s.herd = true, true
		return true
	}
	return false
}
