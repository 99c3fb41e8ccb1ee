package migrate

import (
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// countLosses records the information that is lost when an entry is copied.
func (e *export) countLosses(event *kvpb.Event) {
	kv, put := event.Kv, event.Type == kvpb.Event_PUT
	e.Lost.Add("entries that got a new revision and time", 1, kv.Key)
	e.Lost.If(kv.Note != "" || kv.Author != "", "entries whose author or note was omitted", kv.Key)
	e.Lost.If(put && kv.TtlMillis != 0, "entries whose TTL started again", kv.Key)
	e.Lost.If(!put, "markers that now last as long as other entries", kv.Key)
	e.Lost.If(event.Expired || (event.Purged && !e.config.AllowRollup), "markers whose reason was omitted", kv.Key)
}

// countSettings records the loss of the bucket's settings that only the native API has.
func (e *export) countSettings(b *kvpb.Bucket) {
	const what = "settings that were omitted"
	_, converted := jsapi.StoredConfig(b)
	e.Lost.If(b.GetSettings().GetMarkerMillis() != 0, what, []byte("marker_ttl"))
	e.Lost.If(len(b.GetSettings().GetConfig()) > 0 && !converted, what, []byte("config"))
}
