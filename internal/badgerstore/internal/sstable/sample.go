package sstable

import (
	"bytes"
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
)

// KeyAt returns the first key, with its version, of the block at an offset. It reads only the index.
func KeyAt(t *table.Table, offset uint64) []byte {
	index := indexOf(t)
	var block fb.BlockOffset
	next := sort.Search(index.OffsetsLength(), func(i int) bool {
		index.Offsets(&block, i)
		return uint64(block.Offset()) > offset
	})
	index.Offsets(&block, max(next-1, 0))
	return bytes.Clone(block.KeyBytes())
}
