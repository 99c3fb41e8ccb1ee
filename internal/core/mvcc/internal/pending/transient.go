package pending

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// SettleRewrites prepares the commit of a command that may have changed keys more than once. It writes separate rows for the puts
// whose keys the same command has deleted again, which are called transient. It then keeps only the command's last mutation of
// each state key.
func (b *Batch) SettleRewrites() error {
	for _, v := range b.Changes {
		put := v.older
		if !v.Deleted || put == nil || put.TS != v.TS {
			continue
		}
		put.transient = true
		v.Was = put.Rec // retention rules cannot find the deleted record in the state before the command
		if err := b.writeTransient(put); err != nil {
			return err
		}
	}
	last := map[string]int{}
	own := b.Muts[b.mark:]
	for i, m := range own {
		last[string(m.Key)] = i
	}
	b.Muts = b.Muts[:b.mark]
	for i, m := range own {
		if last[string(m.Key)] == i {
			b.Muts = append(b.Muts, m)
		}
	}
	return nil
}

func (b *Batch) writeTransient(put *Version) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(put.Rec.KeyValue(put.Key, put.Rec.Value))
	if err != nil {
		return fmt.Errorf("mvcc: encode the put of key %q: %w", put.Key, err)
	}
	number := byte(0)
	for chunk := range slices.Chunk(encoded, stored.ChunkBytes) {
		key := append(stored.TransientKey(put.Rec.Mod, int64(put.Rec.Sub)), number)
		b.Muts = append(b.Muts, b.Row(key, chunk, uint64(len(encoded))))
		number++
	}
	return nil
}
