package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/failpoint"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	// historyRequestsMax bounds the kv.history requests that a client's watches have in flight.
	historyRequestsMax = 16
	// syncBytes bounds the keys in one kv.sync request, well below NATS's default max_payload.
	syncBytes = 256 << 10
	// syncRetry is how long the client avoids kv.sync requests once they have turned out not to work. After a timeout of kv.sync,
	// or after syncSuspect consecutive failures, the client tests whether kv.history works instead.
	syncRetry   = 30 * time.Second
	syncSuspect = 3
	// syncStrikes applies if kv.sync has worked before. The client then stops using kv.sync only after it has seen, this many
	// times, that kv.history succeeds between two failures of kv.sync. With a lower number, a watch fan-out that is
	// intermittently down would be mistaken for a NATS server that denies kv.sync.
	syncStrikes = 4
)

// catchUp fetches the events that a client's watches may have missed. It asks about up to api.MaxSyncRanges ranges in one kv.sync
// request, and sends a kv.history request for each range that kv.sync does not answer.
type catchUp struct {
	c *Client
	l *listener

	mu           sync.Mutex
	queue        []*catchUpQuery // the queries that wait for a kv.history request
	workers      int
	syncFailures int  // consecutive failures of kv.sync
	historyWorks bool // kv.history has been answered since the last failure of kv.sync
	strikes      int  // how often kv.history was answered between two failures of kv.sync
	syncWorked   bool
	noSyncUntil  time.Time // see syncRetry
	refusedSince time.Time // since when the servers have refused the login; zero after a reply
}

// catchUpQuery asks for the events of a key range after a position. asked lists the watches that wait for the answer.
type catchUpQuery struct {
	span  Span
	since api.Position
	asked []asked
}

// watchPosition is a key range and a position in its history. Watches that have the same watchPosition share one query.
type watchPosition struct {
	key, end string
	since    api.Position
}

// ask requests the missed events for the watches in due. It returns once each watch's query is answered, has failed, or is queued
// for a kv.history request.
func (u *catchUp) ask(due []entry) {
	var list []*catchUpQuery
	index := map[watchPosition]*catchUpQuery{}
	for _, e := range due {
		a, ok := e.w.begin(e.ticket)
		if !ok {
			continue
		}
		span, since := e.w.span, *a.question.Since
		if e.w.acting { // a watch on behalf of another user needs its own request, with that user's token
			u.separately(&catchUpQuery{span, since, []asked{a}})
			continue
		}
		id := watchPosition{string(span.key), string(span.end), since}
		if index[id] == nil {
			index[id] = &catchUpQuery{span: span, since: since}
			list = append(list, index[id])
		}
		index[id].asked = append(index[id].asked, a)
	}
	// A single range whose watch is new or known to be behind probably needs kv.history anyway, so skip kv.sync. But if
	// kv.history requests are already queued, kv.sync is better, because the ranges that become due meanwhile share the next
	// kv.sync request.
	if len(list) == 1 && !list[0].asked[0].herd && !u.saturated() {
		u.separately(list...)
		return
	}
	for len(list) > 0 && u.syncs() {
		list = u.together(list)
	}
	u.separately(list...)
}

// together sends as many queries as fit in one kv.sync request, and returns the queries that are left.
func (u *catchUp) together(list []*catchUpQuery) (rest []*catchUpQuery) {
	req := &kvpb.SyncRequest{Events: true}
	req.Ranges = u.c.syncRanges(len(list), func(i int) (Span, api.Position) { return list[i].span, list[i].since })
	var reply kvpb.SyncResponse
	uid, err := u.request(u.l.running, api.SubjectSync, req, &reply, list[0])
	suspect := u.synced(err)
	if api.KindOf(err).Retryable() {
		if suspect { // find out whether kv.history works
			u.separately(list[0])
			list = list[1:]
		}
		if u.syncs() {
			fail(list, err)
			return nil
		}
		return list
	}
	list, rest = list[:len(req.Ranges)], list[len(req.Ranges):]
	if err != nil { // ask separately, so that each watch gets its own error, if any
		u.separately(list...)
		return rest
	}
	for i, answer := range watchstate.Split(req.Ranges, &reply) {
		if q := list[i]; answer == nil || (q.since.Revision+1 < reply.Compacted && q.unchecked()) {
			u.separately(q)
		} else {
			q.finish(uid, answer, nil)
		}
	}
	return rest
}

// syncRanges returns the ranges for one kv.sync request: as many of the n ranges as fit, but at least one.
func (c *Client) syncRanges(n int, at func(i int) (Span, api.Position)) (ranges []*kvpb.SyncRange) {
	const rangeOverhead = 32
	room := min(syncBytes, int(c.nc.MaxPayload())/2)
	for i := range min(n, api.MaxSyncRanges) {
		span, since := at(i)
		room -= len(span.key) + len(span.end) + rangeOverhead
		if room < 0 && i > 0 {
			break
		}
		ranges = append(ranges, &kvpb.SyncRange{Key: span.key, RangeEnd: span.end, Since: position.Wire(since)})
	}
	return ranges
}

// saturated reports whether another kv.history request would have to wait, because historyRequestsMax are in flight.
func (u *catchUp) saturated() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.workers == historyRequestsMax
}

func (u *catchUp) syncs() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().After(u.noSyncUntil)
}

// synced records the outcome of a kv.sync request, and reports whether to test if kv.history works instead. A NATS server on the way
// may deny the subject of kv.sync, which looks like an outage, except that kv.history is still answered.
func (u *catchUp) synced(err error) (suspect bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if kind := api.KindOf(err); kind == api.KindTimeout || kind == api.KindUnavailable {
		if u.syncFailures > 0 && u.historyWorks {
			u.strikes++
			if !u.syncWorked || u.strikes >= syncStrikes {
				u.noSyncUntil = time.Now().Add(syncRetry)
			}
		}
		u.syncFailures, u.historyWorks = u.syncFailures+1, false
		return kind == api.KindTimeout || u.syncFailures >= syncSuspect
	}
	u.syncFailures, u.strikes, u.syncWorked = 0, 0, u.syncWorked || err == nil
	return false
}

// separately queues queries, each of which is then sent as a kv.history request of its own.
func (u *catchUp) separately(list ...*catchUpQuery) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.queue = append(u.queue, list...)
	for range min(len(list), historyRequestsMax-u.workers) {
		u.workers++
		go u.work()
	}
}

// work sends queued queries until the queue is empty. If a query fails with a retryable error, the other queued queries would
// fail too. So work fails them without sending them, which makes their watches back off.
func (u *catchUp) work() {
	for q := u.next(); q != nil; q = u.next() {
		err := u.history(q)
		var unsent []*catchUpQuery
		u.mu.Lock()
		if api.KindOf(err).Retryable() {
			unsent, u.queue = u.queue, nil
		} else {
			u.historyWorks = true
		}
		u.mu.Unlock()
		fail(unsent, err)
	}
}

func (u *catchUp) next() (q *catchUpQuery) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.queue) == 0 {
		u.queue = nil
		u.workers--
		return nil
	}
	q, u.queue[0], u.queue = u.queue[0], nil, u.queue[1:]
	return q
}

// history sends one query as a kv.history request, and passes the outcome to its watches.
func (u *catchUp) history(q *catchUpQuery) error {
	ctx := u.l.running
	if w := q.asked[0].w; len(q.asked) == 1 {
		ctx = Traced(Acting(ctx, TokenOf(w.ctx)), TraceOf(w.ctx))
	}
	var page kvpb.HistoryResponse
	uid, err := u.request(ctx, api.SubjectHistory, &kvpb.HistoryRequest{Key: q.span.key, RangeEnd: q.span.end, Since: position.Wire(q.since)}, &page, q)
	failpoint.Reach(failpoint.CatchUpAnswered)
	if api.KindOf(err) == api.KindCompacted {
		u.passCompaction(ctx, q)
	}
	q.finish(uid, &watchstate.Answer{Events: page.Events, Through: position.From(page.Through), More: page.More}, err)
	return err
}

// passCompaction is called when the position of a query's watches has been compacted. It advances the watches past the compaction
// if the watch fan-out remembers that their span has not changed since that position. Otherwise the watches keep their position,
// and end with ErrCompacted.
func (u *catchUp) passCompaction(ctx context.Context, q *catchUpQuery) {
	if len(q.asked) == 1 && q.unchecked() {
		return
	}
	at, err := u.c.Sync(ctx, q.span)
	if err != nil {
		return
	}
	for _, a := range q.asked {
		if !a.unchecked && a.w.accepts(at.ClusterUID) {
			a.w.step(func(s *watchstate.State) { s.Confirm(watchstate.Confirmation{Since: at.Last, Through: at.Published}) })
		}
	}
}

// request sends a kv.sync or kv.history request, and returns the UID of the store that answered. After a failure, the watches
// back off and ask again.
func (u *catchUp) request(ctx context.Context, subject string, req, resp proto.Message, q *catchUpQuery) (uid string, err error) {
	attempts := 1
	// The previous request failed, so the fan-out may be slow. Allow two attempts: the first stays open during the second.
	if q.asked[0].failed {
		attempts = 2
	}
	uid, err = u.c.tryPage(ctx, subject, req, resp, attempts)
	u.l.replies.record(err)
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case err == nil:
		u.refusedSince = time.Time{}
		u.l.markAlive()
	case err == error(transport.ErrLoginEnded): // a lagging server may refuse a login that the next server accepts
		if u.refusedSince.IsZero() {
			u.refusedSince = time.Now()
		}
		if time.Since(u.refusedSince) < u.c.loginGrace() {
			return "", api.Errorf(api.KindUnavailable, "%s", transport.ErrLoginEnded.Message)
		}
	}
	return uid, err
}

// unchecked reports whether any of the query's watches starts at a position that its caller gave, and has not yet learned whether
// that position is compacted.
func (q *catchUpQuery) unchecked() bool {
	return slices.ContainsFunc(q.asked, func(a asked) bool { return a.unchecked })
}

func (q *catchUpQuery) finish(uid string, answer *watchstate.Answer, err error) {
	for _, a := range q.asked {
		if e := a.w.pin.check(uid); e == errNoUID {
			a.w.finish(a.question, nil, e)
		} else if e != nil {
			a.w.end(e)
		} else {
			a.w.finish(a.question, answer, err)
		}
	}
}

func fail(list []*catchUpQuery, err error) {
	for _, q := range list {
		q.finish("", nil, err)
	}
}
