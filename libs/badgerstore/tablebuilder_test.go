package badgerstore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// TestTableBuilder: the table is that of Badger's builder, to the last byte.
func TestTableBuilder(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		opts := newOptions(Config{}).badger("")
		opts.BlockSize = 1 << (8 + rng.IntN(9))
		ours := newBuilder(opts, 1<<rng.IntN(22))
		theirs := table.NewTableBuilder(table.Options{TableSize: 4 << 20, BlockSize: opts.BlockSize, BloomFalsePositive: opts.BloomFalsePositive})
		defer theirs.Close()
		var keys [][]byte
		for n := range 1 + rng.IntN(2000) {
			keys = append(keys, y.KeyWithTs(fmt.Appendf(nil, "%0*d", 1+rng.IntN(60), n/2), rng.Uint64()))
		}
		slices.SortFunc(keys, y.CompareKeys)
		var file bytes.Buffer
		for _, key := range keys {
			value := y.ValueStruct{Meta: byte(rng.IntN(3)), Value: make([]byte, rng.IntN(1<<rng.IntN(14)))}
			ours.add(key, value)
			theirs.Add(key, value, 0)
			if seed%2 == 0 {
				ok(t, ours.spill(&file))
			}
		}
		if seed%2 == 0 && len(ours.data) > 2*spillBytes {
			t.Errorf("seed %d: %d bytes are still in memory", seed, len(ours.data))
		}
		ok(t, ours.end(&file))
		if got, want := file.Bytes(), theirs.Finish(); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: %d bytes, not the same %d", seed, len(got), len(want))
		}
	}
}
