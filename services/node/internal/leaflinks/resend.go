package leaflinks

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// pageKeys and pageBytes bound what is read and sent in one step. The link confirms each step before the next.
const (
	pageKeys  = 1000
	pageBytes = 1 << 20
)

// resend sends the events in (after, through] that are still the newest of their keys. The stream brings all later ones. It reports
// false if ctx ends first.
func (t tracker) resend(ctx context.Context, link natsbus.LeafLink, after, through api.Position) bool {
	if !wait.Poll(ctx, wait.Tick, func() bool { return t.State().Revision >= through.Revision }) || !t.Barrier(ctx, t.State()) {
		return false
	}
	for logged := false; through.After(after) && ctx.Err() == nil; {
		next, err := t.resendPage(ctx, link, after, through)
		if err == nil {
			after = next
		} else if wait.Sleep(ctx, confirmEvery) && !logged {
			logged = true
			t.Log.Warn("cannot send a leaf node the changes that it has missed; retrying", "leaf", link.Server, "error", err)
		}
	}
	return ctx.Err() == nil
}

func subscribed(link natsbus.LeafLink, key []byte) bool {
	tokens, _ := subject.Event(key)
	return link.Subscribed(api.SubjectWatch + tokens)
}

// resendPage does a part of resend, and returns how far it has come.
func (t tracker) resendPage(ctx context.Context, link natsbus.LeafLink, after, through api.Position) (api.Position, error) {
	p := t.State()
	page, err := t.History.Events(p, mvcc.EventQuery{After: after, Limit: pageKeys, MaxBytes: pageBytes, Heeded: func(key []byte) bool { return subscribed(link, key) }})
	if api.KindOf(err) == api.KindCompacted {
		t.Log.Warn("a leaf link was down for longer than the history is kept: its subscribers get the changed keys, but not the compacted deletes",
			"leaf", link.Server, "after", after, "compacted", p.Compacted)
		end := max(p.Compacted-1, after.Revision+1)
		return api.End(end), t.resendKeys(ctx, link, after, min(end, through.Revision))
	}
	if err != nil {
		return after, err
	}
	return page.Through, t.sendNewest(ctx, link, slices.DeleteFunc(page.Events, func(e *kvpb.Event) bool { return position.Of(e).After(through) }))
}

// resendKeys sends the keys that were last put after a position and up to a revision, for which there is no history.
func (t tracker) resendKeys(ctx context.Context, link natsbus.LeafLink, after api.Position, revision int64) error {
	for from := []byte{0}; ctx.Err() == nil; {
		page, err := t.State().Range(&kvpb.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: pageKeys, KeysOnly: true})
		if err != nil {
			return err
		}
		var events []*kvpb.Event
		for _, kv := range page.Kvs {
			if api.End(kv.ModRevision).After(after) && kv.ModRevision <= revision && subscribed(link, kv.Key) {
				events = append(events, &kvpb.Event{Kv: kv})
			}
		}
		if err := t.sendNewest(ctx, link, events); err != nil || !page.More {
			return err
		}
		from = slices.Concat(page.Kvs[len(page.Kvs)-1].Key, []byte{0})
	}
	return ctx.Err()
}

// sendNewest sends those of the events that agree with the current state of their keys.
func (t tracker) sendNewest(ctx context.Context, link natsbus.LeafLink, events []*kvpb.Event) error {
	for len(events) > 0 {
		err := t.Delivery.Insert(ctx, link.Account, func(p *mvcc.Published) (messages []delivery.Message, err error) {
			for size := 0; len(events) > 0 && size < pageBytes; events = events[1:] {
				e, err := ifNewest(p, events[0])
				if err != nil {
					return nil, err
				}
				if e != nil {
					m := fanout.Repeated(e)
					m.Header[api.HeaderClusterUID] = []string{p.Roster.GetUid()}
					m = m.WithinLimits(t.Clients.LeafLimitBelow)
					messages = append(messages, delivery.Message{Subject: m.Subject, Header: delivery.AppendHeader(nil, m.Header), Body: m.Body})
					size += e.Kv.DataBytes()
				}
			}
			return messages, nil
		})
		if err == nil {
			err = t.flush(ctx, link)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ifNewest returns an event with the value that a state has, or nil if its key has changed since.
func ifNewest(p *mvcc.Published, e *kvpb.Event) (*kvpb.Event, error) {
	now, err := p.Range(&kvpb.RangeRequest{Key: e.Kv.Key})
	switch kvs := now.GetKvs(); {
	case err != nil:
	case e.Type == kvpb.Event_DELETE && len(kvs) == 0:
		return e, nil
	case e.Type == kvpb.Event_PUT && len(kvs) == 1 && kvs[0].ModRevision == e.Kv.ModRevision:
		return &kvpb.Event{Kv: kvs[0], Sub: e.Sub}, nil
	}
	return nil, err
}
