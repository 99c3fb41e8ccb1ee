package events

import (
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
)

// stored reads the events for a poll from the store. If the poll's position is compacted but its range has provably not changed
// since, the page begins after the compacted revision.
func (f *Feed) stored(r Poll, p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	page, refusal := f.read(r, p, q)
	if api.KindOf(refusal) != api.KindCompacted || q.After.Revision >= p.Compacted {
		return page, refusal
	}
	unchanged, err := f.Unchanged(p, q.Key, q.RangeEnd, q.After)
	switch {
	case unchanged:
		q.After = api.End(p.Compacted)
		page, err = f.read(r, p, q)
	case err == nil:
		err = refusal
	}
	if api.KindOf(err) == api.KindCompacted && f.State().Compacted > p.Compacted { // the next poll uses the newer compaction
		return nil, errProofPending
	}
	return page, err
}

// read returns a page of the history. Compacted events are returned only to those who follow the store.
func (f *Feed) read(r Poll, p *mvcc.Published, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	history := p.Events
	if r.follows(p.Judge) {
		history = func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return f.Compacted(p, q) }
	}
	var err error
	if q.After, err = p.SkipUnchanged(q.Key, q.RangeEnd, q.After); err != nil {
		return nil, err
	}
	return f.index.Events(history, p.Compacted, p.Revision, q)
}
