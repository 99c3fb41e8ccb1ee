package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var bucketOperations = []string{"put", "delete", "purge"}

// bucket reads or writes the fields of buckets and of the requests that manage them. It returns false if m is of another type.
func (f fields) bucket(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.BucketSettings:
		f.int64("history", &m.History, filled)
		f.millis("ttl", &m.TtlMillis, filled)
		f.bool("allow_ttl", &m.AllowTtl, filled)
		f.millis("expiry_marker_ttl", &m.ExpiryMarkerMillis, filled)
		f.millis("marker_ttl", &m.MarkerMillis, filled)
		f.int64("max_value_bytes", &m.MaxValueBytes, filled)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.bytes("config", &m.Config, filled)
	case *kvpb.Bucket:
		f.string("name", &m.Name, always)
		f.node("id", &m.Id, filled)
		f.time("created", &m.CreatedNanos)
		message(f, "settings", &m.Settings)
		message(f, "state", &m.State)
		f.bytes("deleting_from", &m.DeletingFrom, filled)
		f.bytes("purging_from", &m.PurgingFrom, filled)
		message(f, "purge", &m.Purge)
	case *kvpb.BucketState:
		f.int64("entries", &m.Entries, always)
		f.int64("keys", &m.Keys, always)
		f.int64("bytes", &m.Bytes, always)
		f.int64("first_revision", &m.FirstRevision, filled)
		f.time("first_time", &m.FirstNanos)
		f.int64("last_revision", &m.LastRevision, filled)
		f.time("last_time", &m.LastNanos)
		f.bool("hidden", &m.Hidden, filled)
		f.bool("adopting", &m.Adopting, filled)
	case *kvpb.BucketSetRequest:
		f.string("name", &m.Name, always)
		message(f, "settings", &m.Settings)
		f.bool("update", &m.Update, filled)
	case *kvpb.BucketInfoRequest:
		f.string("name", &m.Name, always)
	case *kvpb.BucketResponse:
		f.int64("revision", &m.Revision, always)
		message(f, "bucket", &m.Bucket)
	case *kvpb.BucketListRequest:
		f.int64("offset", &m.Offset, filled)
		f.int64("limit", &m.Limit, filled)
		f.bool("names_only", &m.NamesOnly, filled)
	case *kvpb.BucketListResponse:
		f.int64("revision", &m.Revision, always)
		messages(f, "buckets", &m.Buckets, always)
		f.int64("total", &m.Total, always)
	case *kvpb.BucketPurgeRequest:
		f.string("bucket", &m.Bucket, always)
		f.bytes("filter", &m.Filter, filled)
		f.int64("keep", &m.Keep, filled)
		f.int64("before", &m.Before, filled)
		f.bytes("from", &m.From, filled)
		f.bytes("to", &m.To, filled)
		f.bool("bulk", &m.Bulk, filled)
		f.bool("background", &m.Background, filled)
	case *kvpb.BucketDeleteRequest:
		f.string("bucket", &m.Bucket, always)
		f.bytes("from", &m.From, filled)
		f.bool("bulk", &m.Bulk, filled)
	case *kvpb.BucketPurgeResponse:
		f.int64("revision", &m.Revision, always)
		f.int64("purged", &m.Purged, always)
		f.int64("adopted", &m.Adopted, always)
		f.bytes("next", &m.Next, filled)
		f.bool("background", &m.Background, filled)
	default:
		return f.bucketEntries(m)
	}
	return true
}

// bucketEntries reads or writes the fields of the messages about a bucket's entries. It returns false if m is of another type.
func (f fields) bucketEntries(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.BucketWriteRequest:
		f.bytes("key", &m.Key, always)
		enum(f, "operation", &m.Operation, filled, bucketOperations)
		f.bytes("value", &m.Value, filled)
		value(f, "expected_revision", &m.ExpectedRevision, filled, readOptional, writeOptional)
		f.millis("ttl", &m.TtlMillis, filled)
		f.int64("header_bytes", &m.HeaderBytes, filled)
		f.bytes("duplicate_id", &m.DuplicateId, filled)
	case *kvpb.BucketWriteResponse:
		f.int64("revision", &m.Revision, always)
	case *kvpb.BucketEntry:
		message(f, "event", &m.Event)
		f.int64("value_bytes", &m.ValueBytes, always)
	case *kvpb.BucketGetRequest:
		f.string("bucket", &m.Bucket, always)
		f.bytes("key", &m.Key, filled)
		f.int64("revision", &m.Revision, filled)
	case *kvpb.BucketGetResponse:
		f.int64("revision", &m.Revision, always)
		message(f, "entry", &m.Entry)
	case *kvpb.BucketEntriesRequest:
		f.string("bucket", &m.Bucket, always)
		list(f, "filters", &m.Filters, filled, (*reader).keyObject, (*writer).keyObject)
		f.bool("last_only", &m.LastOnly, filled)
		f.position("after", &m.After)
		f.int64("revision", &m.Revision, filled)
		f.int64("limit", &m.Limit, filled)
		f.int64("max_bytes", &m.MaxBytes, filled)
		f.bool("keys_only", &m.KeysOnly, filled)
		f.bool("count", &m.Count, filled)
	case *kvpb.BucketEntriesResponse:
		f.int64("revision", &m.Revision, always)
		f.node("bucket_id", &m.BucketId, always)
		messages(f, "entries", &m.Entries, always)
		f.bool("more", &m.More, always)
		f.int64("count", &m.Count, filled)
	default:
		return false
	}
	return true
}

func readOptional(r *reader) *int64 { return new(r.int64()) }

func writeOptional(w *writer, n *int64) { w.int64(*n) }
