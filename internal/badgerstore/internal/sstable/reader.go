package sstable

import (
	"encoding/binary"
	"fmt"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
)

// Reader reads table entries by position, which avoids the search of Badger's iterators.
// checkTable describes the file format.
type Reader struct {
	Table  *table.Table
	blocks []struct{ offset, length uint32 }
}

func NewReader(t *table.Table) (*Reader, error) {
	root := indexOf(t)
	r := &Reader{Table: t, blocks: make([]struct{ offset, length uint32 }, root.OffsetsLength())}
	var at fb.BlockOffset
	for i := range r.blocks {
		if !root.Offsets(&at, i) {
			return nil, fmt.Errorf("badgerstore: %s: block %d has no offset", t.Filename(), i)
		}
		r.blocks[i].offset, r.blocks[i].length = at.Offset(), at.Len()
	}
	return r, nil
}

func indexOf(t *table.Table) *fb.TableIndex {
	_, rest := cutLast(t.Data[:t.Size()])
	index, _ := cutLast(rest)
	return fb.GetRootAsTableIndex(index, 0)
}

// VerifyBlocks checks the checksum of every block. Badger's VerifyChecksum holds memory for each
// block until it returns, and tables of earlier releases can have gigabytes.
func VerifyBlocks(t *table.Table) error {
	r, err := NewReader(t)
	if err != nil {
		return err
	}
	loaded := 0
	for i, at := range r.blocks {
		for ; loaded < int(at.offset+at.length); loaded += adviceBytes {
			disk.Populate(t.Data[loaded:min(loaded+adviceBytes, len(t.Data))])
		}
		if _, err := verifyBlock(t.Data[at.offset : at.offset+at.length]); err != nil {
			return fmt.Errorf("table %s: block %d: %w", t.Filename(), i, err)
		}
	}
	return nil
}

// cutLast splits off the last part of b, which is followed by its 4-byte length.
func cutLast(b []byte) (last, rest []byte) {
	end := len(b) - 4
	begin := end - int(binary.BigEndian.Uint32(b[end:]))
	return b[begin:end], b[:begin]
}

// Block is a block without its checksum. Its integers are in native byte order, except the entry
// count. An entry is:
//
//	length of the prefix shared with the block's first key(2), length of the suffix(2), suffix, value
type Block struct{ entries, offsets []byte }

// Blocks returns the number of blocks.
func (r *Reader) Blocks() int { return len(r.blocks) }

// Extent returns the part of the file that a block takes.
func (r *Reader) Extent(i int) (offset, length int) {
	return int(r.blocks[i].offset), int(r.blocks[i].length)
}

func (r *Reader) Block(i int) Block {
	at := r.blocks[i]
	return parseBlock(r.Table.Data[at.offset : at.offset+at.length])
}

func parseBlock(b []byte) Block {
	_, b = cutLast(b)
	end := len(b) - 4
	begin := end - 4*int(binary.BigEndian.Uint32(b[end:]))
	return Block{b[:begin], b[begin:end]}
}

func (b Block) Len() int { return len(b.offsets) / 4 }

func (b Block) offset(i int) int { return int(binary.NativeEndian.Uint32(b.offsets[4*i:])) }

// Entry returns the versioned key, which it assembles in buf, and the encoded value.
func (b Block) Entry(i int, buf []byte) (key, value []byte) {
	e := b.entries[b.offset(i):]
	if i+1 < b.Len() {
		e = e[:b.offset(i+1)-b.offset(i)]
	}
	shared, own := binary.NativeEndian.Uint16(e), binary.NativeEndian.Uint16(e[2:])
	e = e[4:]
	return append(append(buf[:0], b.entries[4:][:shared]...), e[:own]...), e[own:]
}
