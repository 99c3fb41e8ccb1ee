package recent

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// BytesMax bounds a page.
const BytesMax = 1 << 20

// Poll is one request for the events after a position.
type Poll struct {
	// WaitMillis is how long it may wait for something new.
	WaitMillis int64

	query     mvcc.EventQuery
	waited    bool
	compacted int64 // when it began to wait
	// answer is from memory, but for states before its events that are unread.
	answer *kvpb.FeedResponse
}

// NewPoll refuses, with an *api.Error, what is out of bounds.
func NewPoll(r *kvpb.FeedRequest) (*Poll, error) {
	switch after := r.After; {
	case after.GetRevision() < 0 || after.GetSub() < 0:
		return nil, api.Errorf(api.KindBadRequest, "after %d.%d is not a valid position: want REVISION.SUB, neither negative", after.Revision, after.Sub)
	case r.MaxBytes < 0:
		return nil, api.Errorf(api.KindBadRequest, "max_bytes %d is negative", r.MaxBytes)
	case r.WaitMillis < 0 || r.WaitMillis > api.MaxWaitMillis:
		return nil, api.Errorf(api.KindBadRequest, "a wait of %d ms is out of range: must be 0 to %d ms; repeat the request to wait longer", r.WaitMillis, api.MaxWaitMillis)
	}
	p := &Poll{WaitMillis: r.WaitMillis, query: mvcc.EventQuery{
		After: position.From(r.After),
		Key:   r.Key, RangeEnd: r.RangeEnd, MaxBytes: BytesMax, PrevKV: r.PrevKv,
	}}
	if r.MaxBytes > 0 {
		p.query.MaxBytes = int(min(r.MaxBytes, BytesMax))
	}
	return p, nil
}

// AllowFollower lets the poll of a gateway or backup have the max_bytes of its request, up to twice
// BytesMax. A gateway needs that room for previous values when it catches up.
func (p *Poll) AllowFollower(r *kvpb.FeedRequest) {
	if r.MaxBytes > BytesMax {
		p.query.MaxBytes = int(min(r.MaxBytes, 2*BytesMax))
	}
}

// Next says what to do about a poll.
type Next int

const (
	// Send the answer.
	Send Next = iota
	// Wait until Add or Reset or until the time is up, and look again.
	Wait
	// Read the answer, or what is missing of it, from the store, with Stored.
	Read
)

// Look tries to answer from memory. timeUp: the poll has waited long enough.
// Besides events, a compaction while it waited is an answer.
func (p *Poll) Look(r *Events, timeUp bool) (*kvpb.FeedResponse, Next) {
	answer, ok := r.page(&p.query)
	switch {
	case !ok:
		return nil, Read
	case len(answer.Events) > 0 && p.query.PrevKV:
		p.answer = answer
		if slices.ContainsFunc(answer.Events, func(e *kvpb.Event) bool { return e.PrevKv == unread }) {
			return nil, Read
		}
		answer, _ = p.complete(nil) // it reads nothing
		return answer, Send
	case len(answer.Events) > 0, timeUp, p.waited && answer.Compacted != p.compacted:
		return answer, Send
	}
	p.waited, p.compacted = true, answer.Compacted
	// What is not in the range need not be looked at again.
	p.query.After = api.Position{Revision: answer.Through.Revision, Sub: answer.Through.Sub}
	return nil, Wait
}

// Unpurged returns the answer of Look, unless that may have a value which a state has purged. It then
// returns nil, and Stored reads the whole answer from the store. Call it after Send and after Read.
func (p *Poll) Unpurged(answer *kvpb.FeedResponse, s *mvcc.Published) *kvpb.FeedResponse {
	for _, e := range cmp.Or(answer, p.answer).GetEvents() {
		if e.Kv.ModRevision > s.Purged {
			break
		}
		if e.Kv.ModRevision < s.Purged && len(e.Kv.Value) > 0 || len(e.PrevKv.GetValue()) > 0 {
			p.answer = nil
			return nil
		}
	}
	return answer
}

// complete reads the states before the events of the answer that are unread, and
// cuts it where they make it too large.
func (p *Poll) complete(s *mvcc.Published) (*kvpb.FeedResponse, error) {
	size := 0
	for i, e := range p.answer.Events {
		if e.PrevKv == unread {
			var err error
			if e.PrevKv, err = stateBefore(s, e); err != nil {
				return nil, err
			}
		}
		if size += eventBytes(e) + stateBytes(e.PrevKv); size > p.query.MaxBytes && i > 0 {
			p.answer.Events = p.answer.Events[:i]
			last := position.Of(p.answer.Events[i-1])
			p.answer.Through = position.Wire(last)
			break
		}
	}
	return p.answer, nil
}

// stateBefore is the state of an event's key at the revision before, also if the
// revision changes the key more than once; nil where it is compacted or there was none.
func stateBefore(s *mvcc.Published, e *kvpb.Event) (*kvpb.KeyValue, error) {
	resp, err := s.Unhidden().Range(&kvpb.RangeRequest{Key: e.Kv.Key, Revision: e.Kv.ModRevision - 1})
	switch {
	case api.KindOf(err) == api.KindCompacted:
		return nil, nil
	case err != nil || len(resp.Kvs) == 0:
		return nil, err
	}
	return resp.Kvs[0], nil
}

// Stored answers from a state, which is no older than the events that were looked
// at.
func (p *Poll) Stored(s *mvcc.Published) (*kvpb.FeedResponse, error) { return p.StoredIn(s, s.Events) }

// StoredIn is Stored with another function that reads the state's history.
func (p *Poll) StoredIn(s *mvcc.Published, history func(mvcc.EventQuery) (*mvcc.EventPage, error)) (*kvpb.FeedResponse, error) {
	if p.answer != nil {
		return p.complete(s)
	}
	page, err := history(p.query)
	if err != nil {
		return nil, err
	}
	return &kvpb.FeedResponse{
		Events:    page.Events,
		Through:   position.Wire(page.Through),
		Compacted: s.Compacted,
		Revision:  s.Revision,
	}, nil
}
