package sstable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestTableBuilder: the output equals that of Badger's builder, byte for byte.
func TestTableBuilder(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		opts := badger.DefaultOptions("")
		opts.BlockSize = 1 << (8 + rng.IntN(9))
		ours := NewBuilder(opts, 1<<rng.IntN(22))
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
			ours.Add(key, value)
			theirs.Add(key, value, 0)
			if seed%2 == 0 {
				must.OK(t, ours.Spill(&file))
			}
		}
		if seed%2 == 0 && len(ours.data) > 2*SpillBytes {
			t.Errorf("seed %d: %d bytes are still in memory", seed, len(ours.data))
		}
		must.OK(t, ours.Finish(&file))
		if got, want := file.Bytes(), theirs.Finish(); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: %d bytes, not the same %d", seed, len(got), len(want))
		}
	}
}

func TestTableOffsetsDoNotWrap(t *testing.T) {
	b := NewBuilder(badger.DefaultOptions(""), SpillBytes)
	b.spilled = math.MaxUint32 - 10
	b.Add(y.KeyWithTs([]byte("k"), 2), y.ValueStruct{})
	if err := b.Finish(io.Discard); !errors.Is(err, errTableTooLarge) {
		t.Errorf("got %v, want %v", err, errTableTooLarge)
	}
}
