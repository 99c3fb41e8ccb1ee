package recent

import (
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// before is what keys were before the newest events, as far as that is in memory:
// what the event before left of the key. It is learned when a poll asks for it, so
// that nobody else pays.
type before struct {
	states  map[*kvpb.Event]*kvpb.KeyValue // nil: the key did not exist
	newest  map[string]*kvpb.Event         // of each key
	learned api.Position                   // the events up to here are in both
}

// unread stands for a state that is not in memory.
var unread = new(kvpb.KeyValue)

// learn looks at events that are new to it, and tells how many bytes it keeps more.
func (b *before) learn(events iter.Seq[*kvpb.Event]) (bytes int) {
	if b.states == nil {
		b.states, b.newest = map[*kvpb.Event]*kvpb.KeyValue{}, map[string]*kvpb.Event{}
	}
	for e := range events {
		b.learned = position.Of(e)
		key := string(e.Kv.Key)
		last := b.newest[key]
		b.newest[key] = e
		switch {
		case last != nil && last.Type == kvpb.Event_PUT && last.Kv.ModRevision == e.Kv.ModRevision:
			// One transaction has put and deleted the key. The state before that revision stays unread.
		case last != nil && last.Type == kvpb.Event_PUT:
			b.states[e] = last.Kv
			bytes += stateBytes(last.Kv) // it stays when last is dropped
		case last != nil, e.Type == kvpb.Event_PUT && e.Kv.Version == 1:
			b.states[e] = nil
		}
	}
	return bytes
}

// forget drops the oldest event, and tells how many bytes that frees.
func (b *before) forget(e *kvpb.Event) (bytes int) {
	if position.Of(e).After(b.learned) {
		return 0
	}
	if key := string(e.Kv.Key); b.newest[key] == e {
		delete(b.newest, key)
	}
	bytes = stateBytes(b.states[e])
	delete(b.states, e)
	return bytes
}

// with is an event with the state before it, which may be unread.
func (b *before) with(e *kvpb.Event) *kvpb.Event {
	state, known := b.states[e]
	if !known {
		state = unread
	}
	return &kvpb.Event{Type: e.Type, Kv: e.Kv, PrevKv: state, Sub: e.Sub, Last: e.Last, Expired: e.Expired, Purged: e.Purged}
}

func stateBytes(kv *kvpb.KeyValue) int {
	return kv.DataBytes()
}
