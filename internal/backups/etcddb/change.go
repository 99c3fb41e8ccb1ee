package etcddb

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// change is a put or a delete on its way through the sorter. Its record is encoded once, before the sort. The other fields are for
// the decisions that need the whole backup: whether the key is left out, and which lease ids are free.
//
// In the sorter, a change is a byte of flags, ttlMillis as a varint, and the record.
type change struct {
	deleted, bucketOwned bool
	ttlMillis            int64
	record               []byte // an mvccpb.KeyValue, without a lease if ttlMillis is set
}

const (
	flagDeleted = 1 << iota
	flagBucketOwned
)

// These are the field numbers of mvccpb.KeyValue.
const recordKey, recordCreate, recordMod, recordVersion, recordValue, recordLease = 1, 2, 3, 4, 5, 6

// appendChange appends the sorter's form of a change.
func appendChange(b []byte, kv *kvpb.KeyValue, deleted bool) []byte {
	var flags byte
	if kv.GetBucketOwned() {
		flags = flagBucketOwned
	}
	if deleted {
		return protoparts.AppendBytes(append(b, flags|flagDeleted, 0), recordKey, kv.GetKey())
	}
	b = binary.AppendVarint(append(b, flags), kv.GetTtlMillis())
	b = protoparts.AppendBytes(b, recordKey, kv.GetKey())
	b = protoparts.AppendInt(b, recordCreate, kv.GetCreateRevision())
	b = protoparts.AppendInt(b, recordMod, kv.GetModRevision())
	b = protoparts.AppendInt(b, recordVersion, kv.GetVersion())
	b = protoparts.AppendBytes(b, recordValue, kv.GetValue())
	if kv.GetTtlMillis() != 0 {
		return b
	}
	return protoparts.AppendInt(b, recordLease, kv.GetLease())
}

// parseChange is the inverse of appendChange. The result shares memory with b.
func parseChange(b []byte) change {
	ttlMillis, n := binary.Varint(b[1:])
	return change{deleted: b[0]&flagDeleted != 0, bucketOwned: b[0]&flagBucketOwned != 0, ttlMillis: ttlMillis, record: b[1+n:]}
}

// appendRecord appends the change as etcd stores it. ownLease is the lease that replaces ttlMillis, or 0.
func (c change) appendRecord(b []byte, ownLease int64) []byte {
	return protoparts.AppendInt(append(b, c.record...), recordLease, ownLease)
}
