package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// watch goes over the fields of events and of requests for them.
func (f fields) watch(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.Event:
		f.event(m)
	case *kvpb.HistoryRequest:
		f.keys(&m.Key, &m.RangeEnd, filled)
		f.position("since", &m.Since)
		f.int64("limit", &m.Limit, filled)
		f.bool("prev", &m.PrevKv, filled)
	case *kvpb.HistoryResponse:
		messages(f, "events", &m.Events, always)
		f.position("through", &m.Through)
		f.bool("more", &m.More, filled)
		f.int64("compacted", &m.Compacted, always)
		f.epoch("epoch", &m.Epoch)
	case *kvpb.FeedRequest:
		f.position("after", &m.After)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.millis("wait", &m.WaitMillis, filled)
		f.keys(&m.Key, &m.RangeEnd, filled)
		f.bool("prev", &m.PrevKv, filled)
	case *kvpb.FeedResponse:
		messages(f, "events", &m.Events, always)
		f.position("through", &m.Through)
		f.int64("compacted", &m.Compacted, always)
		f.int64("revision", &m.Revision, always)
		f.string("node", &m.Node, always)
		f.uint64("term", &m.Term, always)
		f.uint64("auth_revision", &m.AuthRevision, filled)
		f.string("cluster_uid", &m.ClusterUid, filled)
		f.uint64("next_entry", &m.NextEntry, filled)
	case *kvpb.SyncRequest:
		f.keys(&m.Key, &m.RangeEnd, filled)
		messages(f, "ranges", &m.Ranges, filled)
		f.bool("events", &m.Events, filled)
	case *kvpb.SyncRange:
		f.keys(&m.Key, &m.RangeEnd, filled)
		f.position("since", &m.Since)
	case *kvpb.SyncResponse:
		f.position("last", &m.Last)
		f.position("published", &m.Published)
		f.int64("compacted", &m.Compacted, always)
		f.epoch("epoch", &m.Epoch)
		list(f, "changed", &m.Changed, filled, (*reader).int64, (*writer).int64)
		f.millis("pause", &m.PauseMillis, filled)
		messages(f, "events", &m.Events, filled)
	default:
		return false
	}
	return true
}

var eventTypes = []string{api.EventPut, api.EventDelete}

// event has the revision beside sub, so that a reader need not look for the
// position in kv.
func (f fields) event(m *kvpb.Event) {
	if f.w != nil && (m.Type < 0 || int(m.Type) >= len(eventTypes)) {
		f.w.fail("event of unknown type %d", m.Type)
	}
	enum(f, "type", &m.Type, always, eventTypes)
	f.bool("expired", &m.Expired, filled)
	f.bool("purged", &m.Purged, filled)
	message(f, "kv", &m.Kv)
	message(f, "prev", &m.PrevKv)
	revision := m.GetKv().GetModRevision()
	if f.int64("revision", &revision, always) {
		f.r.in.revision = revision
	}
	f.int64("sub", &m.Sub, always)
	f.bool("last", &m.Last, filled)
}
