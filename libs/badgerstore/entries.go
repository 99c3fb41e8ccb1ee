package badgerstore

import (
	"encoding/binary"
	"fmt"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
)

// entries reads single entries of a table. Badger's iterators search for them, at a cost of
// many accesses to memory; this needs to be told where one is. checkTable has the format.
type entries struct {
	table  *table.Table
	blocks []struct{ offset, length uint32 }
}

func entriesOf(t *table.Table) (*entries, error) {
	_, rest := cutLast(t.Data[:t.Size()])
	index, _ := cutLast(rest)
	root := fb.GetRootAsTableIndex(index, 0)
	e := &entries{table: t, blocks: make([]struct{ offset, length uint32 }, root.OffsetsLength())}
	var at fb.BlockOffset
	for i := range e.blocks {
		if !root.Offsets(&at, i) {
			return nil, fmt.Errorf("badgerstore: %s: block %d has no place", t.Filename(), i)
		}
		e.blocks[i].offset, e.blocks[i].length = at.Offset(), at.Len()
	}
	return e, nil
}

// verifyBlocks checks the checksum of every block. Badger's VerifyChecksum holds memory for each
// block until it returns, and tables of earlier releases can have gigabytes.
func verifyBlocks(t *table.Table) error {
	e, err := entriesOf(t)
	if err != nil {
		return err
	}
	for i, at := range e.blocks {
		sum, data := cutLast(t.Data[at.offset : at.offset+at.length])
		if err := verifySum(data, sum); err != nil {
			return fmt.Errorf("table %s: block %d: %w", t.Filename(), i, err)
		}
	}
	return nil
}

// cutLast cuts off the last part of b, which is followed by its length(4).
func cutLast(b []byte) (last, rest []byte) {
	end := len(b) - 4
	begin := end - int(binary.BigEndian.Uint32(b[end:]))
	return b[begin:end], b[:begin]
}

// block is what a block has without its checksum. Numbers in it are in the processor's order
// of bytes, but for the last one. An entry:
//
//	length of what its key shares with the first one's(2), length of the rest(2), the rest, value
type block struct{ entries, offsets []byte }

func (e *entries) block(i int) block {
	at := e.blocks[i]
	_, b := cutLast(e.table.Data[at.offset : at.offset+at.length])
	end := len(b) - 4
	begin := end - 4*int(binary.BigEndian.Uint32(b[end:]))
	return block{b[:begin], b[begin:end]}
}

func (b block) len() int { return len(b.offsets) / 4 }

func (b block) offset(i int) int { return int(binary.NativeEndian.Uint32(b.offsets[4*i:])) }

// entry puts the key, with its version, together in room.
func (b block) entry(i int, room []byte) (key, value []byte) {
	e := b.entries[b.offset(i):]
	if i+1 < b.len() {
		e = e[:b.offset(i+1)-b.offset(i)]
	}
	shared, own := binary.NativeEndian.Uint16(e), binary.NativeEndian.Uint16(e[2:])
	e = e[4:]
	return append(append(room[:0], b.entries[4:][:shared]...), e[:own]...), e[own:]
}
