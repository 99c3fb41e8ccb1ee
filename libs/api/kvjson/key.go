package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// key reads or writes the fields of key-value pairs, of the requests for keys, and of errors. It returns false if m is of another
// type.
func (f fields) key(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.KeyValue:
		f.bytes("key", &m.Key, always)
		f.bool("folder", &m.Folder, filled)
		f.bytes("value", &m.Value, filled)
		f.int64("create_revision", &m.CreateRevision, filled)
		f.int64("mod_revision", &m.ModRevision, filled)
		f.int64("version", &m.Version, filled)
		f.leaseID("lease", &m.Lease, filled)
		f.millis("ttl", &m.TtlMillis, filled)
		f.bool("bucket_owned", &m.BucketOwned, filled)
		f.millis("own_ttl", &m.OwnTtlMillis, filled)
		f.time("time", &m.TimeNanos)
		f.string("author", &m.Author, filled)
		f.string("note", &m.Note, filled)
	case *kvpb.RangeRequest:
		f.keys(&m.Key, &m.RangeEnd, always)
		f.rangeOptions(m, true)
	case *kvpb.RangeResponse:
		messages(f, "kvs", &m.Kvs, always)
		f.int64("count", &m.Count, always)
		f.revision(&m.Revision)
		f.bool("more", &m.More, filled)
	case *kvpb.PutRequest:
		f.bytes("key", &m.Key, always)
		f.bytes("value", &m.Value, !m.IgnoreValue && m.Add == nil)
		f.leaseID("lease", &m.Lease, filled)
		f.millis("ttl", &m.TtlMillis, filled)
		f.bool("prev", &m.PrevKv, filled)
		f.bool("ignore_value", &m.IgnoreValue, filled)
		f.bool("ignore_lease", &m.IgnoreLease, filled)
		f.bool("bucket_owned", &m.BucketOwned, filled)
		f.millis("own_ttl", &m.OwnTtlMillis, filled)
		value(f, "add", &m.Add, filled, readOptional, writeOptional)
		value(f, "bound", &m.Bound, filled, readOptional, writeOptional)
	case *kvpb.PutResponse:
		f.revision(&m.Revision)
		message(f, "kv", &m.Kv)
		message(f, "prev", &m.PrevKv)
	case *kvpb.DeleteRangeRequest:
		f.keys(&m.Key, &m.RangeEnd, always)
		f.bool("prev", &m.PrevKv, filled)
	case *kvpb.DeleteRangeResponse:
		f.revision(&m.Revision)
		f.int64("deleted", &m.Deleted, always)
		messages(f, "prev", &m.PrevKvs, filled)
	case *kvpb.CompactRequest:
		f.int64("revision", &m.Revision, always)
		f.bool("physical", &m.Physical, filled)
	case *kvpb.CompactResponse:
		f.int64("revision", &m.Revision, always)
		f.int64("compacted", &m.Compacted, always)
	case *kvpb.Error:
		f.string("kind", &m.Kind, always)
		f.string("message", &m.Message, always)
		f.int64("revision", &m.Revision, filled)
		f.int64("mod_revision", &m.ModRevision, m.Kind == string(api.KindCompareFailed))
		f.int64("compacted", &m.Compacted, filled)
	default:
		return false
	}
	return true
}

var (
	sortOrders  = []string{"", "asc", "desc"}
	sortTargets = []string{"key", "version", "create", "mod", "value"}
)

// rangeOptions reads or writes the fields that kv.range and kv.list share. sorted adds the sort options, which kv.list lacks: a
// list is always in key order.
func (f fields) rangeOptions(m *kvpb.RangeRequest, sorted bool) {
	f.int64("limit", &m.Limit, filled)
	f.int64("revision", &m.Revision, filled)
	if sorted {
		enum(f, "order", &m.SortOrder, filled, sortOrders)
		enum(f, "sort_by", &m.SortTarget, filled, sortTargets)
	}
	f.bool("serializable", &m.Serializable, filled)
	f.bool("keys_only", &m.KeysOnly, filled)
	f.bool("count_only", &m.CountOnly, filled)
	f.bool("folders", &m.Folders, filled)
	f.int64("min_mod_revision", &m.MinModRevision, filled)
	f.int64("max_mod_revision", &m.MaxModRevision, filled)
	f.int64("min_create_revision", &m.MinCreateRevision, filled)
	f.int64("max_create_revision", &m.MaxCreateRevision, filled)
	f.int64("min_revision", &m.MinRevision, filled)
	f.int64("max_bytes", &m.MaxBytes, filled)
}

// keys reads or writes the fields that select keys: key and range_end. When decoding, it also accepts "prefix": true in place of
// range_end.
func (f fields) keys(key, rangeEnd *[]byte, zero bool) {
	f.bytes("key", key, zero)
	f.bytes("range_end", rangeEnd, filled)
	if f.r != nil {
		if string(f.r.in.name) == "prefix" && f.r.in.more && f.r.peek() == '"' {
			f.r.fail("want true or false, got a string: %s", prefixExample)
		}
		f.bool("prefix", &f.r.in.prefix, filled)
	}
}
