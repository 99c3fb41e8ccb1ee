package badgerstore

import (
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
)

// tablesAt are the tables of a level: of level 0 the newest last, of the others in the order
// of their keys. There, only the tables of a run (see splitter) share a key.
func tablesAt(db *badger.DB, level int) []*table.Table {
	h := handler(db, level)
	lock := field(h, "RWMutex").Addr().Interface().(*sync.RWMutex)
	lock.RLock()
	defer lock.RUnlock()
	return slices.Clone(field(h, "tables").Interface().([]*table.Table))
}

// exchange has Badger take the made tables for a level, in exchange for those in old, of the
// same level, and in upper, of the level from: all or none of that.
func exchange(db *badger.DB, level int, made, old []*table.Table, from int, upper []*table.Table) error {
	var changes []*pb.ManifestChange
	for _, t := range made {
		changes = append(changes, &pb.ManifestChange{Id: t.ID(), Op: pb.ManifestChange_CREATE, Level: uint32(level), Compression: uint32(t.CompressionType())})
	}
	for _, t := range slices.Concat(old, upper) {
		changes = append(changes, &pb.ManifestChange{Id: t.ID(), Op: pb.ManifestChange_DELETE})
	}
	if err := addChanges(field(reflect.ValueOf(db), "manifest").UnsafePointer(), changes, db.Opts()); err != nil {
		return err
	}
	// Readers look at the upper level first.
	if err := replaceTables(handler(db, level).UnsafePointer(), old, made); err != nil || len(upper) == 0 {
		return err
	}
	return deleteTables(handler(db, from).UnsafePointer(), upper)
}

// These are Badger's own, which it does not export. TestFiller and TestMerges fail when a
// later Badger has changed them.

// handler is Badger's *levelHandler.
func handler(db *badger.DB, level int) reflect.Value {
	return field(field(reflect.ValueOf(db), "lc"), "levels").Index(level)
}

//go:linkname addChanges github.com/dgraph-io/badger/v4.(*manifestFile).addChanges
func addChanges(manifest unsafe.Pointer, changes []*pb.ManifestChange, opts badger.Options) error

//go:linkname replaceTables github.com/dgraph-io/badger/v4.(*levelHandler).replaceTables
func replaceTables(level unsafe.Pointer, old, made []*table.Table) error

//go:linkname deleteTables github.com/dgraph-io/badger/v4.(*levelHandler).deleteTables
func deleteTables(level unsafe.Pointer, old []*table.Table) error
