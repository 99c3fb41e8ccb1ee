package fanout

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// HistoryEvents and HistoryBytes bound a page of the history.
const (
	HistoryEvents = 10_000
	HistoryBytes  = api.MaxAnswerBytes
)

// storeWaitMillis is how long a node that lags behind a request for history may wait for the requested events.
const storeWaitMillis = 200

// Snapshot is the state of a Log at one moment, from which requests are answered. Any goroutine may read it. It is immutable,
// except for the table of each prefix's and key's last position, which it shares with the Log.
type Snapshot struct {
	view      *View
	seen      *prefixes
	epoch     api.Epoch
	compacted int64
	previous  int64 // the compacted revision before the last compaction: see Delayed
	delayed   int64 // the compacted revision that Delayed has postponed, or 0
	purged    int64 // see WithoutPurged
	hidden    int64 // see WithoutHidden
	discarded int64 // see Log.Discarded
}

// lastCompaction returns the compacted revision that errors report. Unlike s.compacted, which Delayed may have lowered, it is the
// revision of a real compaction.
func (s *Snapshot) lastCompaction() int64 { return max(s.compacted, s.delayed) }

// mayBeDiscarded reports whether a position beyond the snapshot may belong to the history that a restore has replaced.
func (s *Snapshot) mayBeDiscarded(p api.Position) bool {
	return p.Revision > s.Through().Revision && p.Revision <= s.discarded
}

// valuesFrom is the first revision whose values may be returned.
func (s *Snapshot) valuesFrom() int64 { return max(s.compacted, s.purged) }

// MayHaveHidden reports whether events, which are in order, begin early enough to have a value that a purge has hidden.
func (s *Snapshot) MayHaveHidden(events []*kvpb.Event) bool {
	return len(events) > 0 && events[0].Kv.ModRevision <= s.hidden
}

// Epoch is for the header of an answer. Through is the position up to which the snapshot has the events.
func (s *Snapshot) Epoch() api.Epoch      { return s.epoch }
func (s *Snapshot) Through() api.Position { return s.view.Through() }

// Sync answers kv.sync for a range.
func (s *Snapshot) Sync(keys Range) *kvpb.SyncResponse {
	return &kvpb.SyncResponse{
		Last: position.Wire(earlier(s.view.Last(keys), s.bound(keys))), Published: position.Wire(s.view.Through()),
		Compacted: s.compacted, Epoch: s.wireEpoch(),
	}
}

// History answers a kv.history request for a range, with a page of about the given number of bytes. If the events in memory
// cannot answer the request, History returns a StoreQuestion to send to the nodes instead.
func (s *Snapshot) History(r *kvpb.HistoryRequest, keys Range, bytes int) (*kvpb.HistoryResponse, *StoreQuestion, error) {
	if r.Limit < 0 {
		return nil, nil, api.Errorf(api.KindBadRequest, "limit %d is negative", r.Limit)
	}
	published := s.view.Through()
	if r.Since == nil {
		return s.answer(Page{Through: wholeUpTo(published)}), nil, nil
	}
	since, err := s.since(r.Since)
	if err != nil {
		return nil, nil, err
	}
	since = s.view.extents.skip(keys, since)
	q := Query{Range: keys, Since: since, Limit: HistoryEvents, Bytes: bytes}
	if r.Limit > 0 {
		q.Limit = int(min(r.Limit, HistoryEvents))
	}
	// A position inside a revision that is not published yet either comes from a page of a node that was ahead of this fan-out,
	// or is invalid. Only the nodes can tell which.
	insideUnpublished := since.Revision > published.Revision && wholeUpTo(since) != since
	ahead := insideUnpublished || s.mayBeDiscarded(since)
	if !ahead && !s.bound(keys).After(since) { // the range has not changed, so neither a scan nor a request to the nodes is needed
		return s.answer(s.view.finish(Page{Through: since})), nil, nil
	}
	if !ahead && (!r.PrevKv || !published.After(since)) {
		if page, ok := s.view.History(q); ok && !s.MayHaveHidden(page.Events) {
			if err := s.checkCompacted(page.Events); err != nil {
				return nil, nil, err
			}
			return s.answer(page), nil, nil
		}
	}
	return nil, s.question(q, r.PrevKv), nil
}

// since validates the position at which a request begins, and fails if the events after it are compacted.
func (s *Snapshot) since(wire *kvpb.Position) (api.Position, error) {
	p := api.Position{Revision: wire.Revision, Sub: wire.Sub}
	if p.Revision < 0 || p.Sub < 0 || p.After(api.End(p.Revision)) {
		return p, api.Errorf(api.KindBadRequest, "since %v is not a valid position: want REVISION.SUB, neither negative", p)
	}
	if p.Revision+1 < s.compacted {
		return p, errCompacted(p, s.lastCompaction())
	}
	return p, nil
}

// checkCompacted fails if an event has a value from a compacted revision, because that value may have been purged. This can
// happen when a request begins inside the revision before the compacted one: both the fan-out's memory and the nodes may still
// have the rest of that revision.
func (s *Snapshot) checkCompacted(events []*kvpb.Event) error {
	for _, e := range events {
		if e.Kv.ModRevision >= s.valuesFrom() {
			break
		}
		if len(e.Kv.Value) > 0 {
			return errCompacted(api.End(e.Kv.ModRevision-1), s.lastCompaction())
		}
	}
	return nil
}

// errCompacted returns the error for a request whose first events are no longer in the history. A restored store may lack even
// the changes of the compacted revision itself.
func errCompacted(since api.Position, compacted int64) error {
	asked := since.Revision + 1
	e := api.Errorf(api.KindCompacted, "the changes of revision %d are compacted: the history begins with revision %d. To resume, list at a revision and watch from there",
		asked, max(compacted, asked+1))
	e.Compacted = compacted
	return e
}

func (s *Snapshot) answer(p Page) *kvpb.HistoryResponse {
	return &kvpb.HistoryResponse{
		Events: p.Events, Through: position.Wire(p.Through), More: p.More,
		Compacted: s.compacted, Epoch: s.wireEpoch(),
	}
}

func (s *Snapshot) wireEpoch() *kvpb.Epoch {
	return &kvpb.Epoch{Term: s.epoch.Term, N: s.epoch.N}
}

// StoreQuestion is a request for history that a snapshot cannot answer from memory. Send Request to any node, and then to the
// leader if that node fails or is behind. If any node answers that the history is compacted, that answer is final.
type StoreQuestion struct {
	Request *kvpb.FeedRequest

	snapshot *Snapshot
	query    Query
}

func (s *Snapshot) question(q Query, prev bool) *StoreQuestion {
	r := &kvpb.FeedRequest{After: position.Wire(q.Since), MaxBytes: int64(q.Bytes), PrevKv: prev}
	if !q.Range.everything() {
		r.Key, r.RangeEnd = q.Range.Key, q.Range.End
	} else if !prev {
		r.WaitMillis = storeWaitMillis // only without a filter; with one, the node would wait for a matching event
	}
	return &StoreQuestion{Request: r, snapshot: s, query: q}
}

// Compacted returns the error for the client when a node has answered that the history is compacted.
func (q *StoreQuestion) Compacted(compacted int64) error {
	return errCompacted(q.query.Since, compacted)
}

// Behind reports whether a node's answer makes no progress beyond the requested position.
func (q *StoreQuestion) Behind(answer *kvpb.FeedResponse) bool {
	return !position.Clamped(answer.Through).After(q.query.Since)
}

// Answer converts a node's answer into the response for the client. The node may be ahead of the published position or behind it.
// If it is behind, the response has More set.
func (q *StoreQuestion) Answer(answer *kvpb.FeedResponse) (*kvpb.HistoryResponse, error) {
	published, page, since := q.snapshot.view.Through(), Page{Through: q.query.Since}, q.query.Since
	if answer.Revision < since.Revision && q.snapshot.mayBeDiscarded(since) {
		e := api.Errorf(api.KindCompacted, "the store was restored to an earlier revision than %d. To resume, list at a revision and watch from there", since.Revision)
		e.Revision = answer.Revision
		return nil, e
	}
	if answer.Revision < since.Revision && published.Revision < since.Revision && wholeUpTo(since) != since {
		e := api.Errorf(api.KindFutureRevision, "since %v is inside a revision that does not exist yet", since)
		e.Revision = answer.Revision
		return nil, e
	}
	if err := q.snapshot.checkCompacted(answer.Events); err != nil {
		return nil, err
	}
	for _, e := range answer.Events {
		if !q.query.Range.Contains(e.GetKv().GetKey()) {
			continue
		}
		if len(page.Events) >= q.query.Limit {
			page.More = true
			return q.snapshot.answer(page), nil
		}
		// Remove a previous value that has been compacted. Nodes keep compacted history for the fan-out, but its clients must not
		// see that history.
		if e.PrevKv != nil && e.Kv.ModRevision <= max(answer.Compacted, q.snapshot.valuesFrom()) {
			e = &kvpb.Event{Type: e.Type, Kv: e.Kv, Sub: e.Sub, Last: e.Last, Expired: e.Expired, Purged: e.Purged}
		}
		page.Events = append(page.Events, e)
		page.Through = Reached(e)
	}
	through := position.Clamped(answer.Through)
	if unfiltered := len(q.Request.Key) == 0 && !q.Request.PrevKv; unfiltered && len(answer.Events) == 0 && answer.Revision >= since.Revision {
		// The node has no event at all after since, so the page extends to the node's revision.
		through = position.End(answer.Revision)
	}
	if through.After(page.Through) {
		page.Through = through
	}
	page.More = published.After(page.Through) || wholeUpTo(page.Through) != page.Through
	return q.snapshot.answer(page), nil
}

// wholeUpTo rounds a position down to the end of a revision.
func wholeUpTo(p api.Position) api.Position {
	if p.After(api.Position{}) && p != api.End(p.Revision) {
		return api.End(p.Revision - 1)
	}
	return p
}
