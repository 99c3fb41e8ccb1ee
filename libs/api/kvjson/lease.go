package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// lease goes over the fields of leases and of requests for them.
func (f fields) lease(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.LeaseGrantRequest:
		f.leaseID("id", &m.Id, filled)
		f.millis("ttl", &m.TtlMillis, always)
	case *kvpb.LeaseGrantResponse:
		f.leaseID("id", &m.Id, always)
		f.millis("ttl", &m.TtlMillis, always)
		f.int64("revision", &m.Revision, always)
	case *kvpb.LeaseRevokeRequest:
		f.leaseID("id", &m.Id, always)
	case *kvpb.LeaseRevokeResponse:
		f.int64("revision", &m.Revision, always)
		f.int64("deleted", &m.Deleted, always)
	case *kvpb.LeaseKeepAliveRequest:
		list(f, "ids", &m.Ids, always, (*reader).leaseID, (*writer).leaseID)
	case *kvpb.LeaseKeepAliveResponse:
		messages(f, "leases", &m.Leases, always)
	case *kvpb.LeaseState:
		f.leaseID("id", &m.Id, always)
		f.millis("ttl", &m.TtlMillis, filled)
		f.millis("left", &m.LeftMillis, filled)
		f.string("error", &m.Error, filled)
	case *kvpb.LeaseInfoRequest:
		f.leaseID("id", &m.Id, always)
		f.bool("keys", &m.Keys, filled)
		f.bool("paged", &m.Paged, filled)
		f.bytes("after", &m.After, filled)
		f.int64("revision", &m.Revision, filled)
		f.bytes("key", &m.Key, filled)
		list(f, "ids", &m.Ids, filled, (*reader).leaseID, (*writer).leaseID)
	case *kvpb.LeaseInfoResponse:
		f.leaseID("id", &m.Id, always)
		f.millis("ttl", &m.TtlMillis, always)
		f.millis("left", &m.LeftMillis, always)
		list(f, "keys", &m.Keys, filled, (*reader).keyObject, (*writer).keyObject)
		messages(f, "leases", &m.Leases, filled)
		f.bool("more", &m.More, filled)
		f.int64("revision", &m.Revision, always)
	case *kvpb.LeaseListRequest:
		f.leaseID("after", &m.After, filled)
		f.int64("limit", &m.Limit, filled)
	case *kvpb.LeaseListResponse:
		list(f, "ids", &m.Ids, always, (*reader).leaseID, (*writer).leaseID)
		f.bool("more", &m.More, filled)
		f.int64("revision", &m.Revision, always)
	case keyObject:
		f.bytes("key", &m.Key, always)
	default:
		return false
	}
	return true
}

// keyObject is a key in a list: an object, so that it can be text or base64.
type keyObject struct{ *kvpb.KeyValue }

func (r *reader) keyObject() []byte {
	k := keyObject{new(kvpb.KeyValue)}
	r.object(k)
	return k.Key
}

func (w *writer) keyObject(key []byte) { w.object(keyObject{&kvpb.KeyValue{Key: key}}) }
