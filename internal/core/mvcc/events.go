package mvcc

import (
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// EventQuery asks for the events of a range after a position.
type EventQuery struct {
	After api.Position // exclusive
	// The range as in a kvpb.RangeRequest; both empty: every key.
	Key, RangeEnd []byte
	// Heeded, if not nil, says whose events matter to anybody. The others are passed.
	Heeded   func(key []byte) bool
	Limit    int  // events; 0: the machine's own limit, which bounds any other
	MaxBytes int  // of keys and values, at least one event is given; 0: api.MaxAnswerBytes
	PrevKV   bool // give the state before, except of the compacted revision's events
	Changes  int  // to look at; 0: the machine's own limit, which bounds any other

	deletesOnly bool // see Published.Deletes
}

// Matches tells whether events of a key are asked for.
func (q *EventQuery) Matches(key []byte) bool {
	return (len(q.Key) == 0 && len(q.RangeEnd) == 0 || keyspace.Contains(q.Key, q.RangeEnd, key)) &&
		(q.Heeded == nil || q.Heeded(key))
}

// EventPage answers an EventQuery.
type EventPage struct {
	// Events are in the order of their positions, the last ones of a revision
	// possibly left to the next page.
	Events []*kvpb.Event
	// Through: every event of the range up to here was given, or was at or
	// before After. It is the end of a revision where nothing of it follows.
	// It moves on even where nothing matches.
	Through api.Position
	// More: ask again after Through at once, rather than wait for new revisions.
	More bool
}

// Events answers from the change records, within bounds on what one call looks
// at. Where events after q.After may have been compacted it fails with
// compacted; from the compacted revision on every event can be had.
func (p *Published) Events(q EventQuery) (*EventPage, error) {
	if q.After.Revision < 0 || q.After.Sub < 0 || q.Limit < 0 || q.MaxBytes < 0 {
		return nil, api.Errorf(api.KindBadRequest, "position %v, limit %d or max bytes %d is negative", q.After, q.Limit, q.MaxBytes)
	}
	q.After.Sub = min(q.After.Sub, api.End(0).Sub)
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	if err := p.reachable(view, q.After); err != nil {
		return nil, err
	}
	if q.Limit == 0 || q.Limit > eventPageMax {
		q.Limit = eventPageMax
	}
	if q.Changes <= 0 || q.Changes > p.m.limits.events {
		q.Changes = p.m.limits.events
	}
	if q.MaxBytes == 0 {
		q.MaxBytes = api.MaxAnswerBytes
	}
	s := eventScan{p: p, q: q, page: &EventPage{Through: q.After}}
	if err := s.run(view); err != nil {
		return nil, err
	}
	if end := api.End(p.Revision); !s.page.More && end.After(s.page.Through) {
		s.page.Through = end
	}
	return s.page, nil
}

// reachable refuses positions after which events may be missing. The changes of
// the revision before the compacted one are kept to tell whether a position
// inside it was its last. A state that was loaded from a backup does not have them,
// and may lack those of the compacted revision too.
func (p *Published) reachable(view store.View, after api.Position) error {
	if after.Revision >= p.Compacted {
		return nil
	}
	if after.Revision == p.Compacted-1 {
		recorded := after.Revision <= 1
		if !recorded {
			first, err := stored.FindChange(view, api.Position{Revision: after.Revision})
			if recorded = first != nil; err != nil {
				return err
			}
		}
		next, err := stored.FindChange(view, api.Position{Revision: after.Revision, Sub: after.Sub + 1})
		if err != nil {
			return err
		}
		known := next == nil && (recorded || after == api.End(after.Revision))
		if known && (!recorded || after.Revision == 1) {
			known, err = eventsKnown(view, p.Compacted)
		}
		if known || err != nil {
			return err
		}
	}
	return stored.ErrCompacted(after.Revision+1, p.Compacted)
}

// eventScan gathers one page.
type eventScan struct {
	p     *Published
	q     EventQuery
	page  *EventPage
	seen  int // changes looked at
	bytes int
}

func (s *eventScan) run(view store.View) error {
	after := s.q.After
	if after.Revision > s.p.Revision {
		return nil
	}
	from := int((after.Sub + 1) / stored.BlockChanges)
	it := view.Scan(stored.AppendChangeKey(nil, after.Revision, from), stored.AppendChangeKey(nil, s.p.Revision+1, 0), false)
	defer it.Close()
	// The record that must come: the first one may have the rest of a revision.
	next, block := max(after.Revision+1, 2), 0
	for first := true; !s.page.More && it.Next(); first = false {
		r, err := stored.ChangeRecordAt(it)
		if err != nil {
			return err
		}
		continues := r.First <= next && next <= r.Last && r.Block == block
		resumes := first && r.First <= after.Revision && r.Block <= from
		if !continues && !resumes {
			return stored.ErrMissingChanges(next, block)
		}
		if err := s.record(&r); err != nil {
			return err
		}
		if next, block = r.Last+1, 0; !r.Complete {
			next, block = r.Last, r.Block+1
		}
	}
	if err := it.Err(); err != nil || s.page.More || next > s.p.Revision {
		return err
	}
	return stored.ErrMissingChanges(next, block)
}

func (s *eventScan) record(r *stored.ChangeRecord) error {
	var values valueReader
	defer func() { values.close() }()
	for {
		if ok, err := r.Next(); err != nil || !ok {
			return err
		}
		if !r.At.After(s.page.Through) {
			continue
		}
		if s.seen++; s.seen > s.q.Changes {
			s.page.More = true
			return nil
		}
		if mutant.Is(mutant.SkipCompactedDeletes) && r.Deleted && r.At.Revision == s.p.Compacted {
			continue
		}
		if len(r.Key) > 0 && (r.Deleted || !s.q.deletesOnly) && s.q.Matches(r.Key) { // see noChanges
			if values.revision != r.At.Revision {
				values.close()
				values = valueReader{p: s.p, revision: r.At.Revision, ts: r.TS, revMeta: r.RevMeta}
			}
			e, err := values.event(r, s.q.PrevKV)
			if err != nil {
				return err
			}
			e.Sub, e.Last = r.At.Sub, r.End
			if !s.add(e) {
				return nil
			}
		}
		if s.page.Through = r.At; r.End {
			s.page.Through = api.End(r.At.Revision)
		}
	}
}

// add gives an event, or says that it must wait for the next page.
func (s *eventScan) add(e *kvpb.Event) bool {
	size := e.Kv.DataBytes() + feature.KeyOverheadBytes
	if e.PrevKv != nil {
		size += e.PrevKv.DataBytes() + feature.KeyOverheadBytes
	}
	if n := len(s.page.Events); n >= s.q.Limit || n > 0 && s.bytes+size > s.q.MaxBytes {
		s.page.More = true
		return false
	}
	s.bytes += size
	s.page.Events = append(s.page.Events, e)
	return true
}

// valueReader reads the states before and after the changes of one revision.
type valueReader struct {
	p             *Published
	revision      int64
	ts            store.TS
	revMeta       stored.RevisionMeta
	before, after *pending.Source // opened when needed
}

func (v *valueReader) close() {
	for _, src := range [...]*pending.Source{v.before, v.after} {
		if src != nil {
			src.View.Close()
		}
	}
}

// event returns the event of a record's current change. As in etcd, its previous state is the one before the
// revision, and a put that creates its key has none.
func (v *valueReader) event(c *stored.ChangeRecord, prevKV bool) (*kvpb.Event, error) {
	e := &kvpb.Event{Type: kvpb.Event_DELETE, Expired: c.Expired, Purged: c.Purged, Kv: &kvpb.KeyValue{Key: append([]byte(nil), c.Key...), ModRevision: v.revision}}
	v.revMeta.Show(e.Kv)
	var err error
	if !c.Deleted {
		e.Type = kvpb.Event_PUT
		if e.Kv, err = v.put(c); err != nil {
			return nil, err
		}
		if e.Kv == nil || e.Kv.ModRevision != v.revision {
			return nil, fmt.Errorf("%w: the change record of revision %d does not match key %q", store.ErrCorrupt, v.revision, c.Key)
		}
	}
	// The state before the compacted revision is gone, or may be.
	if prevKV && v.revision > v.p.Compacted && e.Kv.Version != 1 {
		before := v.ts - 1
		if mutant.Is(mutant.PrevFromEntry) {
			before = store.EndOf(v.ts.Index() - 1)
		}
		e.PrevKv, err = v.read(&v.before, before, c.Key)
		if gone, ok := errors.AsType[*api.Error](err); ok && gone.Compacted == v.revision { // since p
			err = nil
		}
	}
	return e, err
}

// put returns the state that a put has written.
func (v *valueReader) put(c *stored.ChangeRecord) (*kvpb.KeyValue, error) {
	if !c.Transient {
		return v.read(&v.after, v.ts, c.Key)
	}
	if err := v.open(&v.after, v.ts); err != nil {
		return nil, err
	}
	return stored.ReadTransient(v.after.View, v.revision, c.At.Sub)
}

// open opens *src as of ts, unless it is open.
func (v *valueReader) open(src **pending.Source, ts store.TS) error {
	if *src != nil {
		return nil
	}
	view, err := v.p.m.st.Read(ts)
	if errors.Is(err, store.ErrDiscarded) {
		return stored.ErrCompacted(v.revision, v.p.m.Published().Compacted)
	} else if err != nil {
		return err
	}
	*src = pending.SourceOf(view)
	return nil
}

// read is the key's state as of ts, nil where it does not exist.
func (v *valueReader) read(src **pending.Source, ts store.TS, key []byte) (*kvpb.KeyValue, error) {
	if err := v.open(src, ts); err != nil {
		return nil, err
	}
	rec, found, err := (*src).Get(key)
	if err != nil || !found {
		return nil, err
	}
	return (*src).KeyValue(key, &rec, true)
}
