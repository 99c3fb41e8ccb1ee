package sstable

import (
	"bytes"
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Spans reports whether a key is within a table's range. It does not read the file.
func Spans(t *table.Table, key []byte) bool {
	return bytes.Compare(key, y.ParseKey(t.Smallest())) >= 0 && bytes.Compare(key, y.ParseKey(t.Biggest())) <= 0
}

// Extent returns the part of a table's file that Badger reads to find the newest version of a key.
// Its length is 0 if the table does not have the key.
func Extent(t *table.Table, key []byte) (offset, length int) {
	if !Spans(t, key) || t.DoesNotHave(y.Hash(key)) {
		return 0, 0
	}
	index := indexOf(t)
	var at fb.BlockOffset
	next := sort.Search(index.OffsetsLength(), func(i int) bool {
		return index.Offsets(&at, i) && bytes.Compare(y.ParseKey(at.KeyBytes()), key) >= 0
	})
	index.Offsets(&at, max(next-1, 0))
	offset, length = int(at.Offset()), int(at.Len())
	// If a block begins with the key, Badger still reads the one before it.
	if next > 0 && next < index.OffsetsLength() && index.Offsets(&at, next) && bytes.Equal(y.ParseKey(at.KeyBytes()), key) {
		length += int(at.Len())
	}
	return offset, length
}
