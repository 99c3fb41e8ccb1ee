package convert

import (
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"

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
	kvs := 0
	err := fields(b, func(number protowire.Number, _ int64, _ []byte) error {
		if number == pageKVs {
			kvs++
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p, all := &Page{KVs: make([]*mvccpb.KeyValue, 0, kvs)}, make([]mvccpb.KeyValue, kvs)
	return p, fields(b, func(number protowire.Number, n int64, bytes []byte) error {
		switch number {
		case pageMore:
			p.More = n != 0
		case pageCount:
			p.Count = n
		case pageKVs:
			kv := &all[len(p.KVs)]
			p.KVs = append(p.KVs, kv)
			return decodeKeyValue(bytes, kv)
		}
		return nil
	})
}

func decodeKeyValue(b []byte, kv *mvccpb.KeyValue) error {
	return fields(b, func(number protowire.Number, n int64, bytes []byte) error {
		switch number {
		case kvKey:
			kv.Key = bytes
		case kvValue:
			kv.Value = bytes
		case kvCreateRevision:
			kv.CreateRevision = n
		case kvModRevision:
			kv.ModRevision = n
		case kvVersion:
			kv.Version = n
		case kvLease:
			kv.Lease = n
		}
		return nil
	})
}

// fields calls f for each field of a message, with its value as a number or as
// bytes, whichever it is.
func fields(b []byte, f func(number protowire.Number, n int64, bytes []byte) error) error {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return errWire(size)
		}
		b = b[size:]
		var n uint64
		var bytes []byte
		switch kind {
		case protowire.VarintType:
			n, size = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			bytes, size = protowire.ConsumeBytes(b)
		default:
			size = protowire.ConsumeFieldValue(number, kind, b)
		}
		if size < 0 {
			return errWire(size)
		}
		if err := f(number, int64(n), bytes); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}

func errWire(size int) error {
	return api.Errorf(api.KindInternal, "the response is not a list of keys: %v", protowire.ParseError(size))
}
