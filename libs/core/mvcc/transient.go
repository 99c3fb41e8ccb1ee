package mvcc

import (
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
)

// A transient put is one whose key a later operation of the same transaction deletes. The store has one
// version of a key for each command, which is then the delete. No range can see the put, but its event
// needs the value. So the put is stored as a kvpb.KeyValue in protobuf, in chunks of chunkBytes:
//
//	'i' | revision 8 | sub 4 | chunk 1    a row with the size of the whole message as its word
//
// The change record marks the put as transient, and Trim removes these rows together with the change records.

func transientKey(revision, sub int64) []byte {
	key := binary.BigEndian.AppendUint64([]byte{prefixTransient}, uint64(revision))
	return binary.BigEndian.AppendUint32(key, uint32(sub))
}

// settleRewrites prepares the commit of a command that may have changed keys more than once. It stores the
// transient puts, and leaves only the last of the command's mutations of each state key.
func (b *batch) settleRewrites() error {
	for _, v := range b.changes {
		put := v.older
		if !v.deleted || put == nil || put.ts != v.ts {
			continue
		}
		put.transient = true
		v.was = put.rec // retention rules cannot find it in the state before the command
		if err := b.writeTransient(put); err != nil {
			return err
		}
	}
	last := map[string]int{}
	own := b.muts[b.mark:]
	for i, m := range own {
		last[string(m.Key)] = i
	}
	b.muts = b.muts[:b.mark]
	for i, m := range own {
		if last[string(m.Key)] == i {
			b.muts = append(b.muts, m)
		}
	}
	return nil
}

func (b *batch) writeTransient(put *version) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(put.rec.keyValue(put.key, put.rec.value))
	if err != nil {
		return fmt.Errorf("mvcc: encode the put of key %q: %w", put.key, err)
	}
	number := byte(0)
	for chunk := range slices.Chunk(encoded, chunkBytes) {
		key := append(transientKey(put.rec.mod, int64(put.rec.sub)), number)
		b.muts = append(b.muts, b.row(key, chunk, uint64(len(encoded))))
		number++
	}
	return nil
}

// readTransient reads a transient put from a view that is not older than its command.
func readTransient(view store.View, revision, sub int64) (*kvpb.KeyValue, error) {
	var size [1]uint64
	var chunk, encoded []byte
	err := row.Scan(view, transientKey(revision, sub), transientKey(revision, sub+1), size[:], &chunk, func([]byte) (bool, error) {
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

// trimTransients appends the deletions of the transient puts of the revisions in [from, to).
func trimTransients(muts []store.Mutation, view store.View, from, to int64, ts store.TS) ([]store.Mutation, error) {
	it := view.Scan(transientKey(from, 0), transientKey(to, 0), false)
	defer it.Close()
	for it.Next() {
		muts = append(muts, deletion(slices.Clone(it.Key()), ts))
	}
	return muts, it.Err()
}
