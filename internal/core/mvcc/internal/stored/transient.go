package stored

import (
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A transient put is a put whose key is deleted by a later operation of the same transaction. The store keeps only one version of
// a key for each command, and that is the delete. No range can see the put, but its event needs the value. So the put is stored
// separately as a kvpb.KeyValue in protobuf, in chunks of ChunkBytes:
//
//	'i' | revision 8 | sub 4 | chunk 1    a row with the size of the whole message as its word
//
// The change record marks the put as transient, and Trim removes these rows together with the change records.

// TransientKey returns the prefix of the state keys that store a transient put, which is a put whose key the same transaction
// deletes.
func TransientKey(revision, sub int64) []byte {
	key := binary.BigEndian.AppendUint64([]byte{PrefixTransient}, uint64(revision))
	return binary.BigEndian.AppendUint32(key, uint32(sub))
}

// ReadTransient reads a transient put from a view that is not older than its command.
func ReadTransient(view store.View, revision, sub int64) (*kvpb.KeyValue, error) {
	var size [1]uint64
	var chunk, encoded []byte
	err := ScanRows(view, TransientKey(revision, sub), TransientKey(revision, sub+1), size[:], &chunk, func([]byte) (bool, error) {
		encoded = append(encoded, chunk...)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	kv := &kvpb.KeyValue{}
	if len(encoded) == 0 || uint64(len(encoded)) != size[0] || proto.Unmarshal(encoded, kv) != nil {
		return nil, fmt.Errorf("%w: the put at place %d of revision %d is missing or incomplete", store.ErrCorrupt, sub, revision)
	}
	return kv, nil
}

// TrimTransients appends the deletions of the transient puts of the revisions in [from, to).
func TrimTransients(muts []store.Mutation, view store.View, from, to int64, ts store.TS) ([]store.Mutation, error) {
	it := view.Scan(TransientKey(from, 0), TransientKey(to, 0), false)
	defer it.Close()
	for it.Next() {
		muts = append(muts, Deletion(slices.Clone(it.Key()), ts))
	}
	return muts, it.Err()
}
