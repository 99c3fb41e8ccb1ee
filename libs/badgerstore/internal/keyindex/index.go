// Package keyindex locates the newest version of a key in Badger's tables, with a tenth of the
// memory accesses of Badger's search. Its answers are exact, but it does not know every key: the
// caller searches for those, and rebuilds the index when that happens often.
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

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/libs/core/store"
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
	next    *buckets   // during a rebuild
	newest  store.TS   // upper bound of all versions in Badger and in the index
	buf     []byte     // scratch space for keys

	mu     sync.RWMutex
	tables map[uint64]*sstable.Reader // by ID: the tables that slots may point to

	misses        atomic.Int64 // since ResetMisses
	RebuildWanted wait.Signal
}

// New returns an index that must be Reset before use. It leaves out the keys that skip selects, unless
// that is nil.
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

// BeginRebuild allocates slots for about that many keys. New writes are recorded in them from now on.
func (x *Index) BeginRebuild(keys int64) Rebuild {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	x.next = newBuckets(keys)
	return Rebuild{x, x.next}
}

// Add indexes a table that Badger has.
func (r Rebuild) Add(t *table.Table) error {
	return r.index.each(t, func(hash uint64, key []byte, at slot) { r.index.insert(r.next, hash, key, at) })
}

// insert is offer, but also takes a free slot.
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

// Saturated reports whether a rebuild for about that many keys is useless: the last one had too few
// slots within the memory limit, and the keys have not halved since.
func (x *Index) Saturated(keys int64) bool {
	b := x.current.Load()
	return int64(len(b.slots)) < 2*b.keys && b.omitted.Load() >= int64(len(b.slots)/32) && keys > b.keys/2
}

// ResetMisses withdraws a request for a rebuild, and restarts the count.
func (x *Index) ResetMisses() {
	x.misses.Store(0)
	select {
	case <-x.RebuildWanted:
	default:
	}
}

// Find returns a copy of the newest version of key. If the index does not know it, Badger has no
// version above bound; a bound of 0 means that it has none.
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

// read fails if the entry belongs to another key, or if its table has been merged.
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

// acquire returns a table that stays mapped until release, or nil if it has been removed or cannot have
// the key. Up to 3% of all keys share a slot, and reading the other key's block may mean a page fault.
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

// release may delete the file. If that fails, the next start deletes it.
func release(r *sstable.Reader) { _ = r.Table.DecrRef() }

// RemoveTables must be called before Badger may delete the tables.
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

// AddWrites records a bound for writes that went to the memtable or are out of order.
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

// set updates a key's slot, also in a running rebuild.
func (x *Index) set(hash uint64, at slot) {
	x.current.Load().set(hash, at)
	if x.next != nil {
		x.next.set(hash, at)
	}
}

// Relocate indexes an output table of a merge, also in a running rebuild, while the input tables
// still exist.
func (x *Index) Relocate(t *table.Table) error {
	return x.each(t, func(hash uint64, key []byte, at slot) {
		x.offer(x.current.Load(), hash, key, at)
		if x.next != nil {
			x.insert(x.next, hash, key, at)
		}
	})
}

// offer updates a key's slot if it has one that does not describe a newer version.
func (x *Index) offer(b *buckets, hash uint64, key []byte, at slot) {
	if old, occupied, _ := b.find(hash); occupied != nil && !x.isNewer(old, key) {
		b.set(hash, at)
	}
}

// isNewer reports whether a slot may describe another key or a newer version than the one in key.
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
				at = boundSlot(x.newest) // not the key's own version, because the slot may be shared
			}
			fn(x.hash(y.ParseKey(key)[1:]), key, at)
			key, last = last, key
		}
	}
	return nil
}
