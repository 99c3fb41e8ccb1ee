package client

import (
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// The confirmer checks for missed events in rounds. The interval between two rounds doubles from confirmSoon to confirmEvery.
	// It returns to confirmSoon when a round finds a missed event.
	confirmSoon  = 500 * time.Millisecond
	confirmEvery = 5 * time.Second
	// When kv.sync fails, the confirmer checks up to fallbackRanges key ranges with kv.history requests before it tries kv.sync
	// again. It pauses for fallbackPause after each of those requests.
	fallbackRanges = 16
	fallbackPause  = 100 * time.Millisecond
)

// confirmer asks the watch fan-out whether the watches of a client that receive no events have missed any. That is necessary
// because NATS does not always report that a subscription is not in effect
// (docs/internals/decisions/0031-quiet-watches-are-confirmed.md).
type confirmer struct {
	c      *Client
	l      *listener
	missed bool // the current round has found a missed event
}

// quietRange is a key range and a position to be checked for missed events, with the watches that have that range and position.
type quietRange struct {
	span    Span
	since   api.Position
	watches []*Watcher
}

// run periodically checks the watches for missed events, until the listener stops.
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

// round checks each watch that may have missed events unnoticed. silent means that no progress message has arrived since the last
// round. A failed request ends the round, and the next round takes the watches in another order.
func (f *confirmer) round(silent bool) {
	f.missed = false
	if silent { // without progress messages, nothing else removes ended watches from progressWaiters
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
	// If the connection has exceeded its NATS subscription limit, missing progress messages need not mean an outage: the
	// subscription for them may have been refused too.
	if f.l.replies.lost(silent && !errors.Is(f.l.nc.LastError(), nats.ErrMaxSubscriptionsExceeded)) {
		f.l.endUnanswered(list)
	}
}

// bySync checks as many ranges of the list as fit in one kv.sync request for missed events. It returns their number.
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

// byHistory checks the first ranges of the list for missed events, with one kv.history request each, and returns their number. It
// is the fallback for bySync: a NATS server on the way may deny the subject of kv.sync.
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
		default: // let each watch request its own history, and handle the error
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

// request makes a single attempt. If that fails, the confirmer's next round serves as the retry.
func (f *confirmer) request(subject string, req, resp proto.Message) (uid string, err error) {
	return f.c.tryPage(f.l.running, subject, req, resp, 1)
}

// unconfirmed lists the key ranges of the watches that must be checked for missed events: see watchstate.State.Unconfirmed.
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
