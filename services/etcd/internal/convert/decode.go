package convert

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api"
)

// Range responses are most of a gateway's traffic. So a kvpb.RangeResponse is decoded directly into etcd's key-value type. The
// keys and values share the memory of the reply, and the number of allocations does not depend on the number of keys.

// Page is a decoded kvpb.RangeResponse. It omits the revision, which is also in the reply's header.
type Page struct {
	KVs   []*mvccpb.KeyValue
	More  bool
	Count int64
}

// These are the field numbers of kvpb.RangeResponse and kvpb.KeyValue. Other fields, such as a key's time to live, are skipped.
const (
	pageKVs, pageMore, pageCount                                        = 2, 3, 4
	kvKey, kvValue, kvCreateRevision, kvModRevision, kvVersion, kvLease = 1, 2, 3, 4, 5, 6
)

// DecodePage decodes a kvpb.RangeResponse. The result shares memory with b.
func DecodePage(b []byte) (*Page, error) {
	kvs := protoparts.Count(b, pageKVs)
	p, all := &Page{KVs: make([]*mvccpb.KeyValue, 0, kvs)}, make([]mvccpb.KeyValue, kvs)
	r := protoparts.NewReader(b)
	for r.Next() {
		switch r.Number {
		case pageMore:
			p.More = r.Int != 0
		case pageCount:
			p.Count = r.Int
		case pageKVs:
			kv := &all[len(p.KVs)]
			p.KVs = append(p.KVs, kv)
			if err := decodeKeyValue(r.Bytes, kv); err != nil {
				return nil, errWire(err)
			}
		}
	}
	if err := r.Err(); err != nil {
		return nil, errWire(err)
	}
	return p, nil
}

func decodeKeyValue(b []byte, kv *mvccpb.KeyValue) error {
	r := protoparts.NewReader(b)
	for r.Next() {
		switch r.Number {
		case kvKey:
			kv.Key = r.Bytes
		case kvValue:
			kv.Value = r.Bytes
		case kvCreateRevision:
			kv.CreateRevision = r.Int
		case kvModRevision:
			kv.ModRevision = r.Int
		case kvVersion:
			kv.Version = r.Int
		case kvLease:
			kv.Lease = r.Int
		}
	}
	return r.Err()
}

func errWire(err error) error {
	return api.Errorf(api.KindInternal, "the response is not a list of keys: %v", err)
}
