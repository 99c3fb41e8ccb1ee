// Package bucket implements the rules of buckets that need no state: which requests are
// valid, and which keys a filter selects. Package mvcc stores buckets, and
// libs/api/BUCKETS.md specifies them.
package bucket

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// NoExpiry is the time to live of a put whose key must not expire, even if the bucket has a time to live.
const NoExpiry = -1

// filterBytesMax bounds the total size of the key filters in one request.
const filterBytesMax = 256 * api.MaxKeyBytes

// Continue returns the cursor of a bucket's deletion. Every step of the deletion except the last returns this cursor in the
// response's Next. A request with this cursor in its From continues a deletion, and never begins a new one.
func Continue(name string) []byte { return []byte(api.BucketPrefix(name) + "(deletion in progress)") }

// Check returns an error for a request about buckets that is invalid in any state.
func Check(request proto.Message) *api.Error {
	switch r := request.(type) {
	case *kvpb.BucketWriteRequest:
		return checkWrite(r)
	case *kvpb.BucketGetRequest:
		return checkGet(r)
	case *kvpb.BucketSetRequest:
		return cmp.Or(checkName(r.GetName()), checkSettings(r.GetSettings()))
	case *kvpb.BucketInfoRequest:
		return checkName(r.GetName())
	case *kvpb.BucketListRequest:
		return cmp.Or(notNegative("offset", r.GetOffset()), notNegative("limit", r.GetLimit()))
	case *kvpb.BucketEntriesRequest:
		return checkEntries(r)
	case *kvpb.BucketPurgeRequest:
		return checkPurge(r)
	case *kvpb.BucketDeleteRequest:
		return cmp.Or(checkName(r.GetBucket()), checkFrom(r.GetBucket(), r.GetFrom()))
	}
	return api.Errorf(api.KindBadRequest, "%T is not a bucket request", request)
}

func checkName(name string) *api.Error {
	e, _ := api.CheckBucketName(name).(*api.Error) //nolint:errorlint // never wrapped
	return e
}

func notNegative(field string, n int64) *api.Error {
	if n < 0 {
		return api.Errorf(api.KindBadRequest, "%s %d is negative", field, n)
	}
	return nil
}

// checkMillis accepts 0, and any valid time to live of a key.
func checkMillis(field string, millis int64) *api.Error {
	if millis != 0 && (millis < api.MinTTLMillis || millis > api.MaxLeaseMillis) {
		return api.Errorf(api.KindBadRequest, "%s of %d ms is out of range: must be %d to %d ms", field, millis, api.MinTTLMillis, int64(api.MaxLeaseMillis))
	}
	return nil
}

func checkSettings(s *kvpb.BucketSettings) *api.Error {
	if s.GetHistory() < 0 || s.GetHistory() > api.MaxBucketHistory {
		return api.Errorf(api.KindBadRequest, "a history of %d entries per key is out of range: must be 1 to %d", s.GetHistory(), api.MaxBucketHistory)
	}
	if len(s.GetConfig()) > api.MaxBucketConfigBytes {
		return api.Errorf(api.KindTooLarge, "the bucket's config has %d bytes, more than %d", len(s.GetConfig()), api.MaxBucketConfigBytes)
	}
	return cmp.Or(
		checkMillis("a time to live", s.GetTtlMillis()),
		checkMillis("an expiry marker's time to live", s.GetExpiryMarkerMillis()),
		checkMillis("a marker's time to live", s.GetMarkerMillis()),
		notNegative("max_value_bytes", s.GetMaxValueBytes()),
		notNegative("max_bytes", s.GetMaxBytes()),
	)
}

// checkKey checks that a key, or a filter of keys, belongs to the named bucket.
func checkKey(name string, key []byte) *api.Error {
	if len(key) > api.MaxKeyBytes {
		return api.Errorf(api.KindBadKey, "the key has %d bytes, more than %d", len(key), api.MaxKeyBytes)
	}
	if string(api.BucketOf(key)) != name {
		return api.Errorf(api.KindBadKey, "%q is not in the bucket: it must begin with %q", key, api.BucketPrefix(name))
	}
	return nil
}

const duplicateIDBytesMax = 64

func checkWrite(r *kvpb.BucketWriteRequest) *api.Error {
	name := string(api.BucketOf(r.GetKey()))
	if checkName(name) != nil {
		return api.Errorf(api.KindBadKey, "the key is not in a bucket: it must begin with /BUCKET/")
	}
	if e := cmp.Or(checkKey(name, r.Key), notNegative("expected_revision", r.GetExpectedRevision()), notNegative("header_bytes", r.HeaderBytes)); e != nil {
		return e
	}
	put := r.Operation == kvpb.BucketWriteRequest_PUT
	switch size := len(r.Key) + len(r.Value); {
	case kvpb.BucketWriteRequest_Operation_name[int32(r.Operation)] == "":
		return api.Errorf(api.KindBadRequest, "unknown operation %d", r.Operation)
	case len(r.DuplicateId) > duplicateIDBytesMax:
		return api.Errorf(api.KindBadRequest, "duplicate_id has %d bytes, more than %d", len(r.DuplicateId), duplicateIDBytesMax)
	case !put && len(r.Value) > 0:
		return api.Errorf(api.KindBadRequest, "a delete or purge must not have a value")
	case size > api.MaxRequestBytes:
		return api.Errorf(api.KindTooLarge, "key and value have %d bytes together, more than %d", size, api.MaxRequestBytes)
	case put && r.TtlMillis == NoExpiry:
		return nil
	}
	return checkMillis("a time to live", r.TtlMillis)
}

func checkGet(r *kvpb.BucketGetRequest) *api.Error {
	if e := cmp.Or(checkName(r.GetBucket()), notNegative("revision", r.GetRevision())); e != nil {
		return e
	}
	if len(r.Key) > 0 {
		return checkKey(r.Bucket, r.Key)
	}
	if r.Revision == 0 {
		return api.Errorf(api.KindBadRequest, "a get needs a key or a revision")
	}
	return nil
}

func checkEntries(r *kvpb.BucketEntriesRequest) *api.Error {
	if e := checkName(r.GetBucket()); e != nil {
		return e
	}
	if len(r.Filters) > api.MaxBucketFilters {
		return api.Errorf(api.KindTooLarge, "%d filters, more than %d", len(r.Filters), api.MaxBucketFilters)
	}
	size := 0
	for _, f := range r.Filters {
		if e := checkKey(r.Bucket, f); e != nil {
			return e
		}
		size += len(f)
		if size > filterBytesMax {
			return api.Errorf(api.KindTooLarge, "the filters have more than %d bytes together", filterBytesMax)
		}
	}
	return cmp.Or(
		notNegative("revision", r.Revision), notNegative("limit", r.Limit), notNegative("max_bytes", r.MaxBytes),
		notNegative("after", min(r.After.GetRevision(), r.After.GetSub())),
	)
}

func checkPurge(r *kvpb.BucketPurgeRequest) *api.Error {
	if e := cmp.Or(checkName(r.GetBucket()), notNegative("keep", r.GetKeep()), notNegative("before", r.GetBefore())); e != nil {
		return e
	}
	if r.Keep > 0 && r.Before > 0 {
		return api.Errorf(api.KindBadRequest, "a purge takes keep or before, not both")
	}
	if len(r.Filter) > 0 {
		if e := checkKey(r.Bucket, r.Filter); e != nil {
			return e
		}
	}
	return cmp.Or(checkFrom(r.Bucket, r.From), checkFrom(r.Bucket, r.To))
}

func checkFrom(name string, from []byte) *api.Error {
	if len(from) > api.MaxKeyBytes+1 || (len(from) > 0 && !bytes.HasPrefix(from, []byte(api.BucketPrefix(name)))) {
		return api.Errorf(api.KindBadRequest, "from and to must be keys of the bucket")
	}
	return nil
}
