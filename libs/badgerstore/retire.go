package badgerstore

import (
	"context"
	"reflect"
	"sync"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
)

// retire has Badger make a table of its memtable, which it does by itself with a full one
// only: so this one is told that it is full. The next write then begins another one.
//
// These are fields that Badger does not export. TestRetire fails when a later one has
// changed them.
func (p *pending) retire() error {
	p.merger.awaitRoom(0)
	db := p.committer.db
	err := p.committer.write(func() error {
		lock := flushCond(db).L
		lock.Lock()
		field(field(reflect.ValueOf(db), "mt"), "opt").Addr().Interface().(*badger.Options).MemTableSize = 0
		lock.Unlock()
		return fill(db, &badger.Entry{Key: fillers[0]})
	})
	if err != nil {
		return err
	}
	return p.committer.flushed()
}

// awaitFlushes returns when no more than unflushed memtables wait to become tables, or ctx ends.
func awaitFlushes(ctx context.Context, db *badger.DB, unflushed int) error {
	changed := flushCond(db)
	defer context.AfterFunc(ctx, func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		changed.Broadcast()
	})()
	changed.L.Lock()
	defer changed.L.Unlock()
	for field(reflect.ValueOf(db), "imm").Len() > unflushed && ctx.Err() == nil {
		changed.Wait()
	}
	return context.Cause(ctx)
}

func flushCond(db *badger.DB) *sync.Cond {
	return field(reflect.ValueOf(db), "flushCond").Interface().(*sync.Cond)
}

// field is a field of the struct that v points to; the zero Value if there is none.
func field(v reflect.Value, name string) reflect.Value {
	f := v.Elem().FieldByName(name)
	if !f.IsValid() {
		return f
	}
	return reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem()
}
