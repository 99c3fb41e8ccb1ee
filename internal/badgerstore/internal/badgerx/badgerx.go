// Package badgerx is the only code that uses Badger's unexported functions and fields. The compiler does not check those uses,
// and a wrong signature corrupts memory, so TestBadgerVersion pins Badger's version. A program that was linked with another
// version tests all of the uses at startup: see Verify.
//
// To upgrade Badger, compare the bodies of the linked functions and the locking of the reflected
// fields in both versions, adapt this package, and change TestedVersion. Then run all
// tests below internal/badgerstore: package sstable, and manifest.go and memfile.go of package lsm, also depend on Badger's file
// formats.
package badgerx

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Tombstone is the bit of y.ValueStruct.Meta that marks a deletion.
const Tombstone = 1

// NextTableID reserves the file number of a new table.
func NextTableID(db *badger.DB) uint64 { return reserveFileID(field(db, "lc").UnsafePointer()) }

// AddLevel0 adds a table to the manifest and to level 0.
func AddLevel0(db *badger.DB, t *table.Table) error {
	return addLevel0Table(field(db, "lc").UnsafePointer(), t)
}

// Tables returns the tables of a level: oldest first for level 0, otherwise in key order.
func Tables(db *badger.DB, level int) []*table.Table {
	h := handler(db, level).Interface()
	lock := field(h, "RWMutex").Addr().Interface().(*sync.RWMutex)
	lock.RLock()
	defer lock.RUnlock()
	return slices.Clone(field(h, "tables").Interface().([]*table.Table))
}

// EachTableFor calls fn for every table that may contain a key: all tables of level 0, and in each other level the table whose
// range may include the key. The tables stay open during the call.
func EachTableFor(db *badger.DB, key []byte, fn func(*table.Table)) {
	key = y.KeyWithTs(key, math.MaxUint64)
	levels := field(field(db, "lc").Interface(), "levels")
	for i := range levels.Len() {
		tables, release := getTableForKey(levels.Index(i).UnsafePointer(), key)
		defer release() //nolint:errcheck // if it fails to delete a merged table, the next start does
		for _, t := range tables {
			fn(t)
		}
	}
}

// Replace installs the result of a merge of tables, with one manifest record. The parameter level is the merge's target level:
// Replace adds the output tables (made) to it, and removes its input tables (old). It also removes the merge's other input tables
// (upper) from the source level (from). If level is 0, old must be empty.
func Replace(db *badger.DB, level int, made, old []*table.Table, from int, upper []*table.Table) error {
	var changes []*pb.ManifestChange
	for _, t := range made {
		changes = append(changes, &pb.ManifestChange{Id: t.ID(), Op: pb.ManifestChange_CREATE, Level: uint32(level), Compression: uint32(t.CompressionType())})
	}
	for _, t := range slices.Concat(old, upper) {
		changes = append(changes, &pb.ManifestChange{Id: t.ID(), Op: pb.ManifestChange_DELETE})
	}
	if err := addChanges(field(db, "manifest").UnsafePointer(), changes, db.Opts()); err != nil {
		return err
	}
	// Readers search the upper level first, so its tables are removed last: a concurrent read always finds the data in one of the
	// levels.
	if level == 0 { // replaceTables would sort level 0 by key, but it must stay in order of age
		for _, t := range made {
			addTable(handler(db, 0).UnsafePointer(), t)
		}
	} else if err := replaceTables(handler(db, level).UnsafePointer(), old, made); err != nil || len(upper) == 0 {
		return err
	}
	return deleteTables(handler(db, from).UnsafePointer(), upper)
}

// MarkMemtableFull makes the next write start a new memtable and queue the current one for a flush.
func MarkMemtableFull(db *badger.DB) {
	lock := field(db, "flushCond").Interface().(*sync.Cond).L
	lock.Lock()
	defer lock.Unlock()
	field(field(db, "mt").Interface(), "opt").Addr().Interface().(*badger.Options).MemTableSize = 0
}

// Memtables returns the files of the memtables that wait for their flush, and of the current one.
func Memtables(db *badger.DB) (paths []string) {
	lock := field(db, "flushCond").Interface().(*sync.Cond).L.(*sync.RWMutex)
	lock.RLock()
	defer lock.RUnlock()
	next := int(field(db, "nextMemFid").Int())
	for number := next - 1 - field(db, "imm").Len(); number < next; number++ {
		paths = append(paths, filepath.Join(db.Opts().Dir, fmt.Sprintf("%05d.mem", number)))
	}
	return paths
}

// AwaitFlushes waits until the number of memtables that wait for their flush is at most unflushed, or until ctx ends.
func AwaitFlushes(ctx context.Context, db *badger.DB, unflushed int) error {
	changed := field(db, "flushCond").Interface().(*sync.Cond)
	defer context.AfterFunc(ctx, func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		changed.Broadcast()
	})()
	changed.L.Lock()
	defer changed.L.Unlock()
	for field(db, "imm").Len() > unflushed && ctx.Err() == nil {
		changed.Wait()
	}
	return context.Cause(ctx)
}

// Entries returns the internal iterator of a badger.Iterator, which merges the memtables and tables, or nil if there are none.
// Unlike badger.Iterator, it does not copy values. Without compression, values stay valid until the iterator is closed.
func Entries(it *badger.Iterator) y.Iterator {
	return *(*y.Iterator)(unsafe.Add(unsafe.Pointer(it), entriesOffset))
}

var entriesOffset = func() uintptr {
	f, _ := reflect.TypeFor[badger.Iterator]().FieldByName("iitr")
	return f.Offset
}()

// ReplaceLevels returns a copy of the forward iterator entries that reads the tables through other iterators. It calls the
// function level for the tables of each level, and for each table of level 0, and uses the results in place of Badger's
// iterators. The copy and the original share the memtables' iterators. So each of the two must seek after the other has moved,
// and only the original may be closed.
func ReplaceLevels(entries y.Iterator, level func([]*table.Table) y.Iterator) y.Iterator {
	switch it := entries.(type) {
	case *table.ConcatIterator:
		return level(field(it, "tables").Interface().([]*table.Table))
	case *table.Iterator:
		return level([]*table.Table{field(it, "t").Interface().(*table.Table)})
	case *table.MergeIterator:
		side := func(name string) y.Iterator {
			return ReplaceLevels(field(field(it, name).Addr().Interface(), "iter").Interface().(y.Iterator), level)
		}
		return table.NewMergeIterator([]y.Iterator{side("left"), side("right")}, false)
	}
	return entries
}

// handler returns Badger's *levelHandler.
func handler(db *badger.DB, level int) reflect.Value {
	return field(field(db, "lc").Interface(), "levels").Index(level)
}

// field returns an unexported field of the struct that pointer points to.
func field(pointer any, name string) reflect.Value {
	f := reflect.ValueOf(pointer).Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem()
}

//go:linkname reserveFileID github.com/dgraph-io/badger/v4.(*levelsController).reserveFileID
func reserveFileID(levels unsafe.Pointer) uint64

//go:linkname addLevel0Table github.com/dgraph-io/badger/v4.(*levelsController).addLevel0Table
func addLevel0Table(levels unsafe.Pointer, t *table.Table) error

//go:linkname addChanges github.com/dgraph-io/badger/v4.(*manifestFile).addChanges
func addChanges(manifest unsafe.Pointer, changes []*pb.ManifestChange, opts badger.Options) error

//go:linkname replaceTables github.com/dgraph-io/badger/v4.(*levelHandler).replaceTables
func replaceTables(level unsafe.Pointer, old, made []*table.Table) error

//go:linkname addTable github.com/dgraph-io/badger/v4.(*levelHandler).addTable
func addTable(level unsafe.Pointer, t *table.Table)

//go:linkname deleteTables github.com/dgraph-io/badger/v4.(*levelHandler).deleteTables
func deleteTables(level unsafe.Pointer, old []*table.Table) error

//go:linkname getTableForKey github.com/dgraph-io/badger/v4.(*levelHandler).getTableForKey
func getTableForKey(level unsafe.Pointer, key []byte) ([]*table.Table, func() error)
