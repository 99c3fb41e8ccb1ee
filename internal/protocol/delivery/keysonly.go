package delivery

import "github.com/kvorum/kvorum/libs/api/kvpb"

// HeaderKeysOnly is a header of a fan-out's FeedRequest. With the value "true", it asks for only the keys and positions of the
// events. Its name does not begin with "Kv-", so nodes of earlier releases ignore it.
const HeaderKeysOnly = "Kvorum-Keys-Only"

// OmitValues reduces a page of events to their keys and positions. It makes new events, because other pages share the original
// ones.
func OmitValues(page *kvpb.FeedResponse) {
	events := make([]*kvpb.Event, len(page.Events))
	for i, e := range page.Events {
		events[i] = &kvpb.Event{Type: e.Type, Kv: &kvpb.KeyValue{Key: e.Kv.Key, ModRevision: e.Kv.ModRevision}, Sub: e.Sub, Last: e.Last}
	}
	page.Events = events
}
