package lsm

import (
	"io"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// newTable writes a level-0 table of buffered writes.
func newTable(db *badger.DB, ws *writes, head sstable.HeadFunc, pause func()) (*table.Table, error) {
	builder := sstable.NewBuilder(db.Opts(), sstable.SpillBytes)
	defer builder.Release()
	builder.StartSummary(head, len(ws.list), ws.bytes)
	return sstable.Create(db, func(to io.Writer) error {
		var buf []byte
		for n, i := range ws.sorted() {
			if (n+1)%flushSlice == 0 {
				pause()
			}
			buf = addTo(builder, &ws.list[i].Mutation, buf)
			if err := builder.Spill(to); err != nil {
				return err
			}
		}
		return builder.Finish(to)
	})
}

// addTo encodes a mutation in buf, which it returns for reuse, and appends it to a table.
func addTo(to *sstable.Builder, m *store.Mutation, buf []byte) []byte {
	buf = append(append(append(buf[:0], statePrefix), m.Key...), y.KeyWithTs(nil, uint64(m.TS))...)
	key := len(buf)
	var value y.ValueStruct
	if m.Delete {
		value.Meta = badgerx.Tombstone
	} else {
		buf = appendSealed(buf, m)
		value.Value = buf[key:]
	}
	to.Add(buf[:key], value)
	return buf
}

// sorted returns the indexes of the writes in Badger's order. Before sorting, it groups the writes by the first byte of their
// key, which identifies the kind of database row. The rows of one kind are often in order already, and then sort in linear time.
func (ws *writes) sorted() []int32 {
	var kinds [256][]int32
	for i := range ws.list {
		kind := &kinds[ws.list[i].Key[0]]
		*kind = append(*kind, int32(i))
	}
	for _, kind := range kinds[:] {
		slices.SortFunc(kind, func(i, j int32) int { return compareVersions(&ws.list[i].Mutation, &ws.list[j].Mutation) })
	}
	return slices.Concat(kinds[:]...)
}
