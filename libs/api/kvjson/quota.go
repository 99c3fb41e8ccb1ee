package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// quota reads or writes the fields of the messages about quotas. It returns false if m is of another type.
func (f fields) quota(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.Quota:
		f.bytes("prefix", &m.Prefix, always)
		f.bool("bucket", &m.Bucket, filled)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.int64("max_keys", &m.MaxKeys, filled)
		f.int64("max_history_bytes", &m.MaxHistoryBytes, filled)
		f.int64("bytes", &m.Bytes, always)
		f.int64("keys", &m.Keys, always)
		f.int64("history_bytes", &m.HistoryBytes, always)
		f.bool("counting", &m.Counting, filled)
		f.bool("hidden", &m.Hidden, filled)
	case *kvpb.QuotaSetRequest:
		f.bytes("prefix", &m.Prefix, always)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.int64("max_keys", &m.MaxKeys, filled)
		f.int64("max_history_bytes", &m.MaxHistoryBytes, filled)
		f.bool("remove", &m.Remove, filled)
	case *kvpb.QuotaListRequest:
	case *kvpb.QuotaResponse:
		messages(f, "quotas", &m.Quotas, always)
		f.revision(&m.Revision)
	default:
		return false
	}
	return true
}
