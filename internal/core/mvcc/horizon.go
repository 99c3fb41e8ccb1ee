package mvcc

import "github.com/kvorum/kvorum/internal/core/store"

// Horizon is where the history of a state begins.
//
// A compaction only moves the horizon. The older history stays in the store until the replica removes it with State.Discard and
// Machine.Trim. A replica that postpones both calls can still read events back to an earlier horizon. Neither the results of
// commands nor the digest depend on when the history is removed.
type Horizon struct {
	Compacted int64    // see Published
	DiscardTS store.TS // see Published

	m *Machine
}

// Horizon returns where the history of p begins.
func (p *Published) Horizon() Horizon { return Horizon{p.Compacted, p.DiscardTS, p.m} }

// SameStore reports whether two horizons belong to the same Machine. Installing a snapshot replaces the Machine, and the new
// state lacks the history before its own horizon.
func (h Horizon) SameStore(other Horizon) bool { return h.m == other.m }

// EventsSince is like Events, but can also read compacted history back to an earlier horizon. The caller must not discard or trim
// beyond that horizon before the call has returned.
func (p *Published) EventsSince(h Horizon, q EventQuery) (*EventPage, error) {
	if h.m != p.m || h.Compacted >= p.Compacted {
		return p.Events(q)
	}
	earlier := *p
	earlier.Compacted = h.Compacted
	return earlier.Events(q)
}
