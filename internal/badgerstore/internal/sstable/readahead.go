package sstable

import (
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
)

const (
	// headBytes is enough to cover the metadata at the start of a value. trailerBytes is enough to cover the offsets and checksum
	// after the last entry of a block, or the length and checksum after a table's index.
	headBytes    = 2 << 10
	trailerBytes = 64
	// adviceBytes is Linux's default read-ahead window. The kernel may ignore the part of a read-ahead request that exceeds it.
	adviceBytes = 128 << 10
)

// ReadAheadIndex starts to load a table's index into the page cache.
func ReadAheadIndex(t *table.Table) {
	readAhead(t, t.Size()-int64(t.IndexSize())-trailerBytes, t.Size())
}

// ReadAheadSummary starts to load a table's summary, and reports whether it has one.
func ReadAheadSummary(t *table.Table) bool {
	from, to := summaryExtent(t)
	readAhead(t, from, to)
	return from < to
}

// ReadAheadKeys starts to load the parts of a table that an iterator needs for the keys and the first bytes of their values. A
// block of more than blockBytes has only one entry, so the middle of such a block is skipped.
func ReadAheadKeys(t *table.Table, blockBytes int) {
	index := indexOf(t)
	var at fb.BlockOffset
	var from int64
	for i := range index.OffsetsLength() {
		index.Offsets(&at, i)
		if int(at.Len()) > blockBytes {
			readAhead(t, from, int64(at.Offset())+int64(at.KeyLength())+headBytes)
			from = int64(at.Offset()) + int64(at.Len()) - trailerBytes
		}
	}
	readAhead(t, from, t.Size())
}

func readAhead(t *table.Table, from, to int64) {
	for from = max(from, 0); from < to; from += adviceBytes {
		disk.ReadAhead(t.Fd, from, min(to-from, adviceBytes))
	}
}
