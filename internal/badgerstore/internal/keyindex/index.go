// Package keyindex locates the newest version of a key in Badger's tables, with a tenth of the memory accesses of Badger's
// search. Its answers are exact, but it does not know every key. The caller searches Badger for an unknown key, and rebuilds the
// index when that happens often.
//
// The index is a hash table of 8-byte slots, and stores no keys. A slot has either the position of an entry in a table, which a
// lookup verifies by reading the entry's key, or an upper bound of the key's timestamp. Flushes and merges update the slots under
// a lock, and readers load them atomically. See docs/internals/decisions/0029-places-of-keys.md.
package keyindex

import (
	"bytes"
	"hash/maphash"
	"iter"
	"math"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Index maps keys to the position of their newest version in Badger's tables.
//
// Every change to Badger's contents must be reported, through AddTable, AddWrites, Relocate or Reset.
// Until that call returns, readers must find the new versions in the write buffer.
type Index struct {
	seed     maphash.Seed
	prefix   byte                  // precedes each indexed key in the tables
	hashMask uint64                // all ones, except in tests
	skip     func(key []byte) bool // keys that get no slot
	current  atomic.Pointer[buckets]

	writeMu sync.Mutex // held while slots are written
	next    *buckets   // the new slots during a rebuild, otherwise nil
	newest  store.TS   // upper bound of all versions in Badger and in the index
	buf     []byte     // scratch space for keys

	mu     sync.RWMutex
	tables map[uint64]*sstable.Reader // by ID: the tables that slots may point to

	misses        atomic.Int64 // since ResetMisses
	RebuildWanted wait.Signal
}

// New returns an index that must be Reset before use. If skip is not nil, the keys for which it returns true are not indexed.
func New(prefix byte, hashMask uint64, skip func(key []byte) bool) *Index {
	if skip == nil {
		skip = func([]byte) bool { return false }
	}
	return &Index{
		seed: maphash.MakeSeed(), prefix: prefix, hashMask: hashMask, skip: skip,
		tables: map[uint64]*sstable.Reader{}, RebuildWanted: wait.NewSignal(),
	}
}

func (x *Index) hash(key []byte) uint64 { return maphash.Bytes(x.seed, key) & x.hashMask }

// Reset empties the index, for a database with about that many keys and versions up to newest.
func (x *Index) Reset(keys int64, newest store.TS) {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	b := newBuckets(keys)
	b.complete = newest == 0
	x.current.Store(b)
	x.next, x.newest = nil, newest
}

// Rebuild is a replacement for the index's slots that is being filled.
type Rebuild struct {
	index *Index
	next  *buckets
}

// BeginRebuild allocates new slots for about the given number of keys. From now on, writes are recorded in the new slots too.
func (x *Index) BeginRebuild(keys int64) Rebuild {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	x.next = newBuckets(keys)
	return Rebuild{x, x.next}
}

// Add indexes the keys of one of Badger's existing tables in the new slots.
func (r Rebuild) Add(t *table.Table) error {
	return r.index.each(t, func(hash uint64, key []byte, at slot) { r.index.insert(r.next, hash, key, at) })
}

// insert points a key's slot to the position at, like offer. Unlike offer, it also handles a key that has no slot yet, if the
// key's hash bucket has a free slot.
func (x *Index) insert(b *buckets, hash uint64, key []byte, at slot) {
	switch _, occupied, free := b.find(hash); {
	case free != nil:
		b.set(hash, at)
	case occupied != nil:
		x.offer(b, hash, key, at)
	default:
		b.omitted.Add(1)
	}
}

// Finish activates the new slots after all tables were added, unless the index was reset meanwhile.
func (r Rebuild) Finish() {
	r.index.writeMu.Lock()
	defer r.index.writeMu.Unlock()
	if r.index.next == r.next {
		r.next.complete = true
		r.index.current.Store(r.next)
		r.index.next = nil
	}
}

// Saturated reports whether a rebuild for about that many keys would be useless: the memory limit left the last rebuild too few
// slots, and the number of keys has not halved since.
func (x *Index) Saturated(keys int64) bool {
	b := x.current.Load()
	return int64(len(b.slots)) < 2*b.keys && b.omitted.Load() >= int64(len(b.slots)/32) && keys > b.keys/2
}

// ResetMisses clears RebuildWanted, and restarts the count of lookups that the index could not answer.
func (x *Index) ResetMisses() {
	x.misses.Store(0)
	select {
	case <-x.RebuildWanted:
	default:
	}
}

// Find returns a copy of the newest version of key, and sets bound to that version's timestamp. If the index does not know the
// version's position, found is zero, and bound is an upper bound of the key's timestamps in Badger. A bound of 0 means that
// Badger does not have the key.
func (x *Index) Find(key []byte, buf *[]byte) (found y.ValueStruct, bound store.TS) {
	if x.skip(key) {
		return found, math.MaxUint64
	}
	b := x.current.Load()
	at, _, free := b.find(x.hash(key))
	switch {
	case at.isEntry():
		if found, ok := x.read(at, key, buf); ok {
			return found, store.TS(found.Version)
		}
	case at != 0:
		return found, at.bound()
	case free != nil && b.complete:
		return found, 0
	}
	if x.misses.Add(1) > b.missesMax() {
		x.RebuildWanted.Notify()
	}
	return found, math.MaxUint64
}

// read returns a copy of the entry at a slot's position. ok is false if the entry belongs to another key, or if its table has
// been merged.
func (x *Index) read(at slot, key []byte, buf *[]byte) (found y.ValueStruct, ok bool) {
	id, block, entry := at.entry()
	*buf = append(append((*buf)[:0], x.prefix), key...)
	r := x.acquire(id, *buf)
	if r == nil {
		return found, false
	}
	defer release(r)
	stored, value := r.Block(block).Entry(entry, *buf)
	*buf = stored
	if !bytes.Equal(y.ParseKey(stored)[1:], key) {
		return found, false
	}
	found.Decode(value)
	found.Value = bytes.Clone(found.Value)
	found.Version = y.ParseTs(stored)
	return found, true
}

// acquire returns the table with the given id, which stays memory-mapped until release is called. It returns nil if the table has
// been removed, or if key is outside the table's range. The range check avoids page faults: up to 3% of all keys share their slot
// with another key, and the slot may point to the other key's block.
func (x *Index) acquire(id uint64, key []byte) *sstable.Reader {
	x.mu.RLock()
	defer x.mu.RUnlock()
	r := x.tables[id]
	if r == nil || !sstable.Spans(r.Table, key) {
		return nil
	}
	r.Table.IncrRef()
	return r
}

// release drops the reference that acquire took, which may delete the table's file. If the deletion fails, the next start deletes
// the file.
func release(r *sstable.Reader) { _ = r.Table.DecrRef() }

// RemoveTables makes the index stop reading the tables. It must be called before Badger may delete them.
func (x *Index) RemoveTables(tables ...*table.Table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, t := range tables {
		delete(x.tables, t.ID())
	}
}

// AddTable indexes a table before it is added to Badger. Its versions must be newer than Badger's.
func (x *Index) AddTable(t *table.Table) error {
	return x.each(t, func(hash uint64, _ []byte, at slot) { x.set(hash, at) })
}

// AddWrites records a timestamp bound, instead of a position, for writes that went to the memtable or are out of timestamp order.
func (x *Index) AddWrites(writes iter.Seq2[[]byte, store.TS]) {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	for key, ts := range writes {
		x.newest = max(x.newest, ts)
		if !x.skip(key) {
			x.set(x.hash(key), boundSlot(x.newest))
		}
	}
}

// set updates a key's slot in the current hash table, and in the new hash table if a rebuild is running.
func (x *Index) set(hash uint64, at slot) {
	x.current.Load().set(hash, at)
	if x.next != nil {
		x.next.set(hash, at)
	}
}

// Relocate updates the index for t, an output table of a merge: it points the slots of t's keys to t. It also updates the new
// slots if a rebuild is running. It must be called while the merge's input tables still exist.
func (x *Index) Relocate(t *table.Table) error {
	return x.each(t, func(hash uint64, key []byte, at slot) {
		x.offer(x.current.Load(), hash, key, at)
		if x.next != nil {
			x.insert(x.next, hash, key, at)
		}
	})
}

// offer points a key's slot to the position at. It does nothing if the key has no slot, or if the slot describes a newer version
// or another key.
func (x *Index) offer(b *buckets, hash uint64, key []byte, at slot) {
	if old, occupied, _ := b.find(hash); occupied != nil && !x.isNewer(old, key) {
		b.set(hash, at)
	}
}

// isNewer reports whether a slot may describe another key, or a newer version than the timestamp at the end of key.
func (x *Index) isNewer(at slot, key []byte) bool {
	if !at.isEntry() {
		return at.bound() > store.TS(y.ParseTs(key))
	}
	id, block, entry := at.entry()
	r := x.acquire(id, y.ParseKey(key))
	if r == nil {
		return true
	}
	defer release(r)
	x.buf, _ = r.Block(block).Entry(entry, x.buf)
	return !y.SameKey(x.buf, key) || y.ParseTs(x.buf) > y.ParseTs(key)
}

// each registers a table, and calls fn for the newest version of each of its keys.
func (x *Index) each(t *table.Table, fn func(hash uint64, key []byte, at slot)) error {
	r, err := sstable.NewReader(t)
	if err != nil {
		return err
	}
	x.mu.Lock()
	x.tables[t.ID()] = r
	x.mu.Unlock()
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	x.newest = max(x.newest, store.TS(t.MaxVersion()))
	var key, last []byte
	for n := range r.Blocks() {
		block := r.Block(n)
		for i := range block.Len() {
			key, _ = block.Entry(i, key)
			if key[0] != x.prefix || y.SameKey(key, last) || x.skip(y.ParseKey(key)[1:]) {
				continue
			}
			at, ok := entrySlot(t.ID(), n, i)
			if !ok {
				at = boundSlot(x.newest) // not the key's own timestamp, because other keys may share the slot
			}
			fn(x.hash(y.ParseKey(key)[1:]), key, at)
			key, last = last, key
		}
	}
	return nil
}
