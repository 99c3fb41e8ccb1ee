package badgerstore

import (
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/kvorum/kvorum/libs/core/store"
)

// newTable makes a table for level 0, as Badger makes one of a memtable.
func newTable(db *badger.DB, ws *writes) (*table.Table, error) {
	builder := newBuilder(db.Opts(), spillBytes)
	defer builder.release()
	return writeTable(db, func(to io.Writer) error {
		var room []byte
		for _, i := range ws.sorted() {
			room = addTo(builder, &ws.list[i].Mutation, room)
			if err := builder.spill(to); err != nil {
				return err
			}
		}
		return builder.end(to)
	})
}

// addTo adds a version to a table. They come in Badger's order. It returns the room for the next
// one.
func addTo(to *tableBuilder, m *store.Mutation, room []byte) []byte {
	room = append(append(room[:0], statePrefix), m.Key...)
	room = append(room, y.KeyWithTs(nil, uint64(m.TS))...)
	key := len(room)
	var value y.ValueStruct
	if m.Delete {
		value.Meta = deleted
	} else {
		room = appendSealed(room, m)
		value.Value = room[key:]
	}
	to.add(room[:key], value)
	return room
}

// writeTable writes a table, which is durable then, and opens it. It does not copy into a mapped
// file, as Badger does: that costs more, and a signal where the disk is full.
func writeTable(db *badger.DB, write func(io.Writer) error) (*table.Table, error) {
	opts := db.Opts()
	path := table.NewFilename(reserveFileID(levelsOf(db)), opts.Dir)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, fmt.Errorf("badgerstore: write a table: %w", err)
	}
	made, err := fillTable(f, write, table.Options{ChkMode: opts.ChecksumVerificationMode, Compression: opts.Compression})
	if err != nil {
		return nil, fmt.Errorf("badgerstore: write a table: %w", errors.Join(err, f.Close(), os.Remove(path)))
	}
	return made, nil
}

func fillTable(f *os.File, write func(io.Writer) error, opts table.Options) (*table.Table, error) {
	if err := write(f); err != nil {
		return nil, err
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	mapped, err := z.OpenMmapFileUsing(f, 0, true)
	if err != nil {
		return nil, err
	}
	return table.OpenTable(mapped, opts)
}

// sorted are the places of the writes in Badger's order.
func (ws *writes) sorted() []int32 {
	order := make([]int32, len(ws.list))
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortFunc(order, func(i, j int32) int { return compareVersions(&ws.list[i].Mutation, &ws.list[j].Mutation) })
	return order
}

// What follows is Badger's own, which it does not export. TestTables fails when a later
// Badger has changed that.

// deleted marks the entry of a deletion.
const deleted = 1

func levelsOf(db *badger.DB) unsafe.Pointer {
	return reflect.ValueOf(db).Elem().FieldByName("lc").UnsafePointer()
}

//go:linkname reserveFileID github.com/dgraph-io/badger/v4.(*levelsController).reserveFileID
func reserveFileID(levels unsafe.Pointer) uint64

//go:linkname addLevel0Table github.com/dgraph-io/badger/v4.(*levelsController).addLevel0Table
func addLevel0Table(levels unsafe.Pointer, t *table.Table) error
