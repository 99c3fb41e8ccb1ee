package protoparts

import "github.com/kvorum/kvorum/libs/api/kvpb"

// DecodeKeyValue overwrites kv with an encoded key-value, except for its author and note, which would need memory of their own. The
// key and the value are parts of b.
func DecodeKeyValue(b []byte, kv *kvpb.KeyValue) error {
	*kv = kvpb.KeyValue{}
	r := NewReader(b)
	for r.Next() {
		switch r.Number { // the field numbers of kv.proto
		case 1:
			kv.Key = r.Bytes
		case 2:
			kv.Value = r.Bytes
		case 3:
			kv.CreateRevision = r.Int
		case 4:
			kv.ModRevision = r.Int
		case 5:
			kv.Version = r.Int
		case 6:
			kv.Lease = r.Int
		case 7:
			kv.TtlMillis = r.Int
		case 8:
			kv.TimeNanos = r.Int
		case 11:
			kv.BucketOwned = r.Int != 0
		case 12:
			kv.OwnTtlMillis = r.Int
		case 13:
			kv.Folder = r.Int != 0
		}
	}
	return r.Err()
}
