package client

import (
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

const (
	// The interval between two rounds of confirmation doubles from confirmSoon to confirmEvery. It returns to confirmSoon when a
	// round finds a missed event.
	confirmSoon  = 500 * time.Millisecond
	confirmEvery = 5 * time.Second
	// When kv.sync fails, fallbackRanges ranges are confirmed with kv.history requests, fallbackPause apart, before kv.sync is
	// tried again.
	fallbackRanges = 16
	fallbackPause  = 100 * time.Millisecond
)

// confirmer asks the fan-out whether the quiet watches of a client have missed events.
// NATS does not always report that a subscription is not in effect, so silence proves
// nothing (docs/internals/decisions/0031-quiet-watches-are-confirmed.md).
type confirmer struct {
	c      *Client
	l      *listener
	missed bool // the current round has found a missed event
}

// quietRange is a range and a position, with the watches that have both in common.
type quietRange struct {
	span    Span
	since   api.Position
	watches []*Watcher
}

// run performs rounds of confirmation until the listener stops.
func (f *confirmer) run() {
	var heard uint64
	intervals := wait.Backoff{First: confirmSoon, Max: confirmEvery}
	for wait.Sleep(f.l.running, transport.Jittered(intervals.Next())) {
		before := heard
		heard = f.l.heard.Load()
		f.round(heard == before)
		if f.missed {
			intervals.Reset()
		}
	}
}

// round confirms each watch that needs it. silent means that no progress message has arrived since the last round. A failure ends
// the round, and the next round takes the watches in another order.
func (f *confirmer) round(silent bool) {
	f.missed = false
	if silent { // without progress messages, nothing else removes ended watches from the list
		relist(f.l.progressWaiters.take())
	}
	list := f.l.unconfirmed(silent)
	for len(list) > 0 {
		n, err := f.bySync(list)
		if err != nil && api.KindOf(err) != api.KindOverloaded {
			n, err = f.byHistory(list)
		}
		if err != nil {
			break
		}
		list = list[n:]
	}
	// Past the subscription limit, silence need not be an outage: progress may be refused too.
	if f.l.replies.lost(silent && !errors.Is(f.l.nc.LastError(), nats.ErrMaxSubscriptionsExceeded)) {
		f.l.endUnanswered(list)
	}
}

// bySync confirms the first n ranges with one request.
func (f *confirmer) bySync(list []*quietRange) (n int, err error) {
	req := kvpb.SyncRequest{Ranges: f.c.syncRanges(len(list), func(i int) (Span, api.Position) { return list[i].span, list[i].since })}
	n = len(req.Ranges)
	var resp kvpb.SyncResponse
	uid, err := f.request(api.SubjectSync, &req, &resp)
	if err != nil {
		return 0, err
	}
	for i, r := range list[:n] {
		_, changed := slices.BinarySearch(resp.Changed, int64(i))
		f.apply(r, uid, position.From(resp.Published), changed)
	}
	wait.Sleep(f.l.running, millis(resp.PauseMillis))
	return n, nil
}

// byHistory confirms the first n ranges with a request each. Older fan-outs do not know
// kv.sync with ranges, and a NATS server on the way may deny the subject.
func (f *confirmer) byHistory(list []*quietRange) (n int, err error) {
	n = min(len(list), fallbackRanges)
	for _, r := range list[:n] {
		var page kvpb.HistoryResponse
		req := &kvpb.HistoryRequest{Key: r.span.key, RangeEnd: r.span.end, Since: position.Wire(r.since), Limit: 1}
		uid, err := f.request(api.SubjectHistory, req, &page)
		f.l.replies.record(err)
		switch {
		case err == nil:
			f.apply(r, uid, position.From(page.Through), len(page.Events) > 0 || page.More)
		case api.KindOf(err).Retryable():
			return 0, err
		default: // the watches ask for themselves, and handle the error
			for _, w := range r.watches {
				w.step((*watchstate.State).Interrupted)
			}
		}
		wait.Sleep(f.l.running, fallbackPause)
	}
	return n, nil
}

func (f *confirmer) apply(r *quietRange, uid string, through api.Position, changed bool) {
	for _, w := range r.watches {
		if !w.accepts(uid) {
			continue
		}
		w.step(func(s *watchstate.State) {
			if s.Confirm(watchstate.Confirmation{Since: r.since, Through: through, Changed: changed}) {
				f.missed = true
			}
		})
	}
}

// request makes a single attempt: the next round is the retry.
func (f *confirmer) request(subject string, req, resp proto.Message) (uid string, err error) {
	return f.c.tryPage(f.l.running, subject, req, resp, 1)
}

// unconfirmed lists the ranges that need a confirmation.
func (l *listener) unconfirmed(silent bool) (list []*quietRange) {
	l.mu.Lock()
	last := l.last
	l.mu.Unlock()
	index := map[watchPosition]*quietRange{}
	for _, w := range l.all() {
		w.mu.Lock()
		w.state.Skipped(last)
		since, ok := w.state.Unconfirmed(silent)
		w.mu.Unlock()
		if !ok {
			continue
		}
		id := watchPosition{string(w.span.key), string(w.span.end), since}
		r := index[id]
		if r == nil {
			r = &quietRange{span: w.span, since: since}
			index[id], list = r, append(list, r)
		}
		r.watches = append(r.watches, w)
	}
	return list
}
