package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// check refuses a decoded message whose fields contradict each other. It also converts "prefix": true to the equivalent key
// range.
func (r *reader) check(m proto.Message) {
	switch m := m.(type) {
	case *kvpb.RangeRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.DeleteRangeRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.HistoryRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.FeedRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.SyncRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.SyncRange:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.VersionsRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.RangeAtRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.PurgeRequest:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.Permission:
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.AuthChange:
		if len(r.seen)-r.in.seen != 1 {
			r.fail("want exactly one change")
		}
	case *kvpb.Compare:
		r.compare(m.Target)
		r.keys(&m.Key, &m.RangeEnd)
	case *kvpb.RequestOp, *kvpb.ResponseOp:
		if len(r.seen)-r.in.seen != 1 {
			r.fail("want exactly one of get, put, delete and txn")
		}
	case *kvpb.Event:
		if n := m.GetKv().GetModRevision(); r.in.revision >= 0 && r.in.revision != n {
			r.fail("revision %d does not match the key's mod_revision %d", r.in.revision, n)
		}
	}
}

// prefixExample is quoted in error messages. It selects few keys, because people may paste it into a kv.delete-range request.
const prefixExample = `the keys below /db/ are {"key":"/db/","prefix":true}`

func (r *reader) keys(key, rangeEnd *[]byte) {
	switch {
	case !r.in.prefix:
	case r.given("range_end"):
		r.fail("prefix and range_end are mutually exclusive")
	case !r.given("key"):
		r.fail("prefix needs a key: %s", prefixExample)
	case len(*key) == 0:
		*key, *rangeEnd = []byte{0}, []byte{0}
	default:
		*rangeEnd = keyspace.PrefixEnd(*key)
	}
}

// compare checks that a transaction's comparison has exactly one target: either one property of keys, or the fencing token of a
// lock.
func (r *reader) compare(last kvpb.Compare_Target) {
	lock, fence, n := r.given("lock"), last == kvpb.Compare_LOCK, 0
	for _, name := range targets {
		if r.given(name) {
			n++
		}
	}
	switch {
	case (lock || fence) && (!lock || !fence || n != 1 || r.given("key") || r.given("range_end") || r.given("prefix")):
		r.fail("want lock and fence together, and nothing else but op")
	case n != 1:
		r.fail("want a key and exactly one of create_revision, mod_revision, version, value and lease, or a lock and its fence")
	}
}
