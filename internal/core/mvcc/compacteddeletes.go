package mvcc

import (
	"errors"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// Deletes returns a page of the deletes after a position. Unlike Events, it also reads the compacted change records that Trim has
// not removed yet. It fails with compacted if a record is missing.
func (p *Published) Deletes(after api.Position) (*EventPage, error) {
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	q := EventQuery{After: after, Limit: eventPageMax, MaxBytes: api.MaxAnswerBytes, Changes: p.m.limits.events, deletesOnly: true}
	s := eventScan{p: p, q: q, page: &EventPage{Through: after}}
	known, err := eventsKnown(view, max(after.Revision+1, 2))
	if known && err == nil {
		err = s.run(view)
	}
	// A missing record is a sign of corruption only in the history that is not compacted.
	if !known && err == nil || errors.Is(err, store.ErrCorrupt) && after.Revision < p.Compacted {
		return nil, stored.ErrCompacted(after.Revision+1, p.Compacted)
	}
	return s.page, err
}
