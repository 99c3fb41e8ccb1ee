package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// versions reads or writes the fields of the messages about retention rules and earlier versions. It returns false if m is of
// another type.
func (f fields) versions(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.VersionsRequest:
		f.keys(&m.Key, &m.RangeEnd, always)
		f.position("before", &m.Before)
		f.int64("after_revision", &m.AfterRevision, filled)
		f.int64("limit", &m.Limit, filled)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.bool("keys_only", &m.KeysOnly, filled)
		f.bool("prev", &m.PrevKv, filled)
	case *kvpb.VersionsResponse:
		messages(f, "events", &m.Events, always)
		f.revision(&m.Revision)
		f.int64("compacted", &m.Compacted, always)
		f.bool("more", &m.More, filled)
		f.bool("truncated", &m.Truncated, filled)
		f.bool("ttls_changed", &m.TtlsChanged, filled)
	case *kvpb.RangeAtRequest:
		f.keys(&m.Key, &m.RangeEnd, filled)
		f.int64("revision", &m.Revision, filled)
		f.time("time", &m.TimeNanos)
		f.int64("limit", &m.Limit, filled)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.bool("keys_only", &m.KeysOnly, filled)
	case *kvpb.RangeAtResponse:
		messages(f, "kvs", &m.Kvs, always)
		f.revision(&m.Revision)
		f.int64("at_revision", &m.AtRevision, always)
		f.bool("more", &m.More, filled)
	case *kvpb.RetentionRule:
		f.bytes("prefix", &m.Prefix, always)
		f.int64("versions", &m.Versions, always)
		f.millis("for", &m.ForMillis, filled)
		f.int64("revision", &m.Revision, filled)
		f.bool("bucket", &m.Bucket, filled)
		f.int64("retained", &m.Retained, filled)
		f.int64("retained_bytes", &m.RetainedBytes, filled)
	case *kvpb.RetainRequest:
		f.bytes("prefix", &m.Prefix, always)
		f.int64("versions", &m.Versions, always)
		f.millis("for", &m.ForMillis, filled)
	case *kvpb.RetentionListRequest:
	case *kvpb.RetentionResponse:
		messages(f, "rules", &m.Rules, always)
		f.revision(&m.Revision)
	case *kvpb.PurgeRequest:
		f.keys(&m.Key, &m.RangeEnd, always)
	case *kvpb.PurgeResponse:
		f.revision(&m.Revision)
		f.int64("purged", &m.Purged, always)
		f.bytes("next", &m.Next, filled)
		f.int64("compact_to", &m.CompactTo, filled)
	default:
		return false
	}
	return true
}
