package subscribers

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// resendPageKeys and resendPageBytesMax bound what is read and resent to a leaf link in one step. The leaf node confirms each step
	// before the next begins.
	resendPageKeys     = 1000
	resendPageBytesMax = 1 << 20
	// The size of a step starts at resendPageBytesMin, and grows only while steps take less than resendStepTime. On a slow link, a larger
	// step would delay this node's PONGs, and the leaf node would close the link.
	resendPageBytesMin = 16 << 10
	resendStepTime     = 500 * time.Millisecond
	// resendStuckAfter is how long a step may take before it is logged. kvorum status reports it from then on.
	resendStuckAfter = 5 * time.Second
)

// leafResender sends one leaf link the events that it has missed.
type leafResender struct {
	leafTracker
	link      natsbus.LeafLink
	record    leafRecord
	skipped   leafScope // the keys that are left out
	pageBytes int
	stuck     *time.Timer
}

// run resends the events after t.record.Position and up to through, except those whose key has changed again. The regular
// delivery of events sends all later ones. run returns false if ctx ends first.
func (t *leafResender) run(ctx context.Context, through api.Position) bool {
	t.stuck = time.AfterFunc(resendStuckAfter, func() {
		t.Log.Warn("a leaf link is stuck catching up", "leaf", t.link.Server, "applied", t.State().Revision, "delivered", t.Delivery.Position())
	})
	defer t.stuck.Stop()
	defer t.Delivery.ResendEnded(t.link.ID)
	t.advanced()
	if !wait.Poll(ctx, wait.Tick, func() bool { return t.State().Revision >= through.Revision }) || !t.Barrier(ctx, t.State()) {
		return false
	}
	// The newly readable keys come first, because the record cannot have them in its scope until they are up to date.
	if t.record.Scope.widenedBy(t.link) {
		t.skipped = t.record.Scope
		t.resend(ctx, t.record.Since, through, func(api.Position) {})
	}
	t.skipped, t.record.Scope = leafScope{}, scopeOf(t.link)
	t.resend(ctx, t.record.Position, through, func(reached api.Position) {
		t.record.Position = reached
		t.table.confirmed(t.link.Identity, t.record)
	})
	return ctx.Err() == nil
}

// resend sends the events between two positions page by page, until ctx ends. It calls confirmed when the link has a page.
func (t *leafResender) resend(ctx context.Context, after, through api.Position, confirmed func(api.Position)) {
	for logged := false; through.After(after) && ctx.Err() == nil; {
		next, err := t.resendPage(ctx, after, through)
		if err == nil {
			after = earlier(next, through)
			confirmed(after)
			t.advanced()
		} else if wait.Sleep(ctx, leafConfirmEvery) && !logged {
			logged = true
			t.Log.Warn("cannot send a leaf node the changes that it has missed; retrying", "leaf", t.link.Server, "error", err)
		}
	}
}

func (t *leafResender) advanced() {
	t.stuck.Reset(resendStuckAfter)
	t.Delivery.ResendAdvanced(t.link.ID, t.record.Position)
}

func (t *leafResender) subscribed(key []byte) bool {
	tokens, _ := subject.Event(key)
	return t.link.Subscribed(api.SubjectWatch+tokens) && !t.skipped.includes("."+tokens)
}

// resendPage resends one page of the events after the position after, and returns the position that it has reached.
func (t *leafResender) resendPage(ctx context.Context, after, through api.Position) (api.Position, error) {
	p := t.State()
	page, err := t.History.Events(p, mvcc.EventQuery{After: after, Limit: resendPageKeys, MaxBytes: t.pageBytes, Heeded: t.subscribed})
	if api.KindOf(err) == api.KindCompacted {
		t.Log.Warn("the history that a leaf link has missed is compacted: it gets the changed keys, but subscribers with wildcards miss deletes",
			"leaf", t.link.Server, "after", after, "compacted", p.Compacted)
		end := max(p.Compacted-1, after.Revision+1)
		return api.End(end), t.resendKeys(ctx, after, min(end, through.Revision))
	}
	if err != nil {
		return after, err
	}
	return page.Through, t.sendNewest(ctx, slices.DeleteFunc(page.Events, func(e *kvpb.Event) bool { return position.Of(e).After(through) }))
}

// resendKeys is used instead of resendPage where the history is compacted. It sends the keys whose last put is after the position
// after, and at or before revision. Compacted deletes leave no trace, so deletes can be sent only for keys that the link
// subscribes to without a wildcard.
func (t *leafResender) resendKeys(ctx context.Context, after api.Position, revision int64) error {
	var deletes []*kvpb.Event
	for _, key := range t.link.Keys() {
		if t.subscribed(key) {
			deletes = append(deletes, &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: key, ModRevision: revision}})
		}
	}
	if err := t.sendNewest(ctx, deletes); err != nil {
		return err
	}
	for from := []byte{0}; ctx.Err() == nil; {
		page, err := t.State().Range(&kvpb.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: resendPageKeys, KeysOnly: true})
		if err != nil {
			return err
		}
		var events []*kvpb.Event
		for _, kv := range page.Kvs {
			if api.End(kv.ModRevision).After(after) && kv.ModRevision <= revision && t.subscribed(kv.Key) {
				events = append(events, &kvpb.Event{Kv: kv})
			}
		}
		if err := t.sendNewest(ctx, events); err != nil || !page.More {
			return err
		}
		t.advanced()
		from = slices.Concat(page.Kvs[len(page.Kvs)-1].Key, []byte{0})
	}
	return ctx.Err()
}

// sendNewest sends the events that still describe the current state of their keys, and skips the others.
func (t *leafResender) sendNewest(ctx context.Context, events []*kvpb.Event) error {
	for len(events) > 0 {
		var keys [][]byte
		for _, e := range events[:min(len(events), resendPageKeys)] {
			keys = append(keys, e.Kv.Key)
		}
		var began time.Time // set after Insert has waited for the node, so that only the link is timed
		size, rest := 0, len(events)-len(keys)
		err := t.Delivery.Insert(ctx, t.link.Account, keys, func(p *mvcc.Published) (messages []delivery.Message, err error) {
			for began = time.Now(); len(events) > rest && size < t.pageBytes; events = events[1:] {
				e, err := ifNewest(p, events[0])
				if err != nil {
					return nil, err
				}
				if e != nil {
					m := fanout.Repeated(e)
					m.Header[api.HeaderClusterUID] = []string{p.Roster.GetUid()}
					m = fanout.WithinLimits(m, t.Clients.LeafLimitBelow)
					messages = append(messages, delivery.Message{Subject: m.Subject, Header: delivery.AppendHeader(nil, m.Header), Body: m.Body})
					size += len(m.Subject) + api.MessageBytes(m.Header, m.Body)
				}
			}
			return messages, nil
		})
		if err == nil {
			err = t.flush(ctx, t.link)
		}
		if err != nil {
			return err
		}
		t.advanced()
		if time.Since(began) > resendStepTime {
			t.pageBytes = max(t.pageBytes/2, resendPageBytesMin)
		} else {
			t.pageBytes = min(t.pageBytes+size, resendPageBytesMax)
		}
	}
	return nil
}

// ifNewest returns the event with its value from the state p, or nil if its key has changed since the event.
func ifNewest(p *mvcc.Published, e *kvpb.Event) (*kvpb.Event, error) {
	now, err := p.Range(&kvpb.RangeRequest{Key: e.Kv.Key})
	switch kvs := now.GetKvs(); {
	case err != nil:
	case e.Type == kvpb.Event_DELETE && len(kvs) == 0:
		if again, err := p.ChangedAfter(e.Kv.Key, e.Kv.ModRevision); err != nil || again {
			return nil, err
		}
		return e, nil
	case e.Type == kvpb.Event_PUT && len(kvs) == 1 && kvs[0].ModRevision == e.Kv.ModRevision:
		return &kvpb.Event{Kv: kvs[0], Sub: e.Sub}, nil
	}
	return nil, err
}
