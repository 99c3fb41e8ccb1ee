package hub

import (
	"maps"
	"slices"
)

// Len returns the number of the stream's watches.
func (s *Stream) Len() int {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return len(s.watches)
}

// Shed cancels up to n watches with the given reason. It picks the watches with the highest ids, which are the newest unless the
// client chose the ids.
func (s *Stream) Shed(n int, reason string) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	ids := slices.Sorted(maps.Keys(s.watches))
	for _, id := range ids[max(0, len(ids)-n):] {
		s.watches[id].leave()
		s.put(Message{Kind: Canceled, Watch: id, Revision: s.hub.now(), Refused: reason})
	}
}
