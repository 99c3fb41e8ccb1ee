package delivery

import "github.com/kvorum/kvorum/libs/api/kvpb"

// HeaderKeysOnly with the value "true" in a fan-out's poll of the feed asks for only the keys and positions of
// the events. It does not begin with "Kv-", so nodes of earlier releases ignore it.
const HeaderKeysOnly = "Kvorum-Keys-Only"

// OmitValues reduces a page to keys and positions. It does not change the events, which pages share.
func OmitValues(page *kvpb.FeedResponse) {
	events := make([]*kvpb.Event, len(page.Events))
	for i, e := range page.Events {
		events[i] = &kvpb.Event{Type: e.Type, Kv: &kvpb.KeyValue{Key: e.Kv.Key, ModRevision: e.Kv.ModRevision}, Sub: e.Sub, Last: e.Last}
	}
	page.Events = events
}
