package badgerstore

import (
	"bytes"
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/libs/core/store"
)

// places tells where in Badger's tables the newest version of a key is. Badger itself looks
// into every table that may have the key, which takes ten times as many accesses to memory.
//
// What it tells is certain. A key of which it knows nothing is searched for. Where that
// happens often, placeAll gives places to all keys.
//
// Every way in which Badger gets or moves versions of keys has a method here: written, loaded,
// moved and begin. A Get looks at what waits for Badger first, and that stays there until its
// method has returned.
type places struct {
	seed   maphash.Seed
	hashed uint64 // the bits of hashes that count: all, but for tests
	now    atomic.Pointer[groups]

	giving sync.Mutex // held by who gives places
	next   *groups    // while placeAll makes them
	newest store.TS   // no version that Badger has, or that has a place, is above it
	room   []byte     // for keys

	mu     sync.RWMutex
	tables map[uint64]*entries // which places may be in

	searches atomic.Int64 // since rest
	wanted   chan struct{}
}

func newPlaces(hashed uint64) *places {
	return &places{seed: maphash.MakeSeed(), hashed: hashed, tables: map[uint64]*entries{}, wanted: make(chan struct{}, 1)}
}

func (p *places) hash(key []byte) uint64 { return maphash.Bytes(p.seed, key) & p.hashed }

// begin is called when Badger has about so many keys, with versions up to newest, and before
// it gets them in an unusual way. They have no places.
func (p *places) begin(keys int64, newest store.TS) {
	p.giving.Lock()
	defer p.giving.Unlock()
	g := newGroups(keys)
	g.whole = newest == 0
	p.now.Store(g)
	p.next, p.newest = nil, newest
}

// renew returns places that are still to be given to all keys, but for those that Badger gets
// from now on.
func (p *places) renew(keys int64) *groups {
	p.giving.Lock()
	defer p.giving.Unlock()
	p.next = newGroups(keys)
	return p.next
}

// use has the places of renew used, unless there was a begin meanwhile.
func (p *places) use(g *groups) {
	p.giving.Lock()
	defer p.giving.Unlock()
	if p.next == g {
		g.whole = true
		p.now.Store(g)
		p.next = nil
	}
}

// rest forgets the searches so far.
func (p *places) rest() {
	p.searches.Store(0)
	select {
	case <-p.wanted:
	default:
	}
}

// find returns the newest version that Badger has of key, with a value in memory of its own.
// Where that is not known, Badger has none above limit; with a limit of 0, none at all.
func (p *places) find(key []byte, room *[]byte) (found y.ValueStruct, limit store.TS) {
	g := p.now.Load()
	at, _, free := g.find(p.hash(key))
	switch {
	case at.isEntry():
		if found, ok := p.read(at, key, room); ok {
			return found, store.TS(found.Version)
		}
	case at != 0:
		return found, at.limit()
	case free != nil && g.whole:
		return found, 0
	}
	if p.searches.Add(1) > g.patience() {
		select {
		case p.wanted <- struct{}{}:
		default:
		}
	}
	return found, math.MaxUint64
}

// read reads an entry. It fails if that is another key's, or in a table that was merged.
func (p *places) read(at keyPlace, key []byte, room *[]byte) (found y.ValueStruct, ok bool) {
	id, block, entry := at.entry()
	e := p.open(id)
	if e == nil {
		return found, false
	}
	defer e.close()
	stored, value := e.block(block).entry(entry, *room)
	*room = stored
	if !bytes.Equal(y.ParseKey(stored)[1:], key) {
		return found, false
	}
	found.Decode(value)
	found.Value = bytes.Clone(found.Value)
	found.Version = y.ParseTs(stored)
	return found, true
}

// open returns a table that stays until its close; nil if Badger may have removed it.
func (p *places) open(id uint64) *entries {
	p.mu.RLock()
	defer p.mu.RUnlock()
	e := p.tables[id]
	if e != nil {
		e.table.IncrRef()
	}
	return e
}

// close may remove the file. If that fails, the next start does it.
func (e *entries) close() { _ = e.table.DecrRef() }

// forget is called before Badger may remove tables.
func (p *places) forget(tables []*table.Table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range tables {
		delete(p.tables, t.ID())
	}
}

// written is called with a table before Badger gets it. Its versions are newer than Badger's.
func (p *places) written(t *table.Table) error {
	return p.each(t, func(hash uint64, _ []byte, at keyPlace) { p.give(hash, at) })
}

// loaded is called after Badger got writes without a table, or late ones.
func (p *places) loaded(ws *writes) {
	p.giving.Lock()
	defer p.giving.Unlock()
	for i := range ws.list {
		m := &ws.list[i]
		p.newest = max(p.newest, m.TS)
		p.give(p.hash(m.Key), limitAt(p.newest))
	}
}

// give gives a key the place of its newest version.
func (p *places) give(hash uint64, at keyPlace) {
	p.now.Load().give(hash, at)
	if p.next != nil {
		p.next.give(hash, at)
	}
}

// moved is called with a table that Badger will get in exchange for others. These are still
// there.
func (p *places) moved(t *table.Table) error {
	return p.each(t, func(hash uint64, key []byte, at keyPlace) { p.offer(p.now.Load(), hash, key, at) })
}

// offer gives a key another place, if the one that it has is for no newer version.
func (p *places) offer(g *groups, hash uint64, key []byte, at keyPlace) {
	if old, place, _ := g.find(hash); place != nil && !p.isNewer(old, key) {
		g.give(hash, at)
	}
}

// isNewer reports whether a place may be for a newer version than that in key, or for another
// key.
func (p *places) isNewer(at keyPlace, key []byte) bool {
	if !at.isEntry() {
		return at.limit() > store.TS(y.ParseTs(key))
	}
	id, block, entry := at.entry()
	e := p.open(id)
	if e == nil {
		return true
	}
	defer e.close()
	p.room, _ = e.block(block).entry(entry, p.room)
	return !y.SameKey(p.room, key) || y.ParseTs(p.room) > y.ParseTs(key)
}

// each calls fn for the newest version of each key in a table, in which there are places from
// then on.
func (p *places) each(t *table.Table, fn func(hash uint64, key []byte, at keyPlace)) error {
	e, err := entriesOf(t)
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.tables[t.ID()] = e
	p.mu.Unlock()
	p.giving.Lock()
	defer p.giving.Unlock()
	p.newest = max(p.newest, store.TS(t.MaxVersion()))
	var key, last []byte
	for n := range e.blocks {
		b := e.block(n)
		for i := range b.len() {
			key, _ = b.entry(i, key)
			if key[0] != statePrefix || y.SameKey(key, last) {
				continue
			}
			at, ok := entryAt(t.ID(), n, i)
			if !ok {
				at = limitAt(p.newest) // not its own version: the place may be shared
			}
			fn(p.hash(y.ParseKey(key)[1:]), key, at)
			key, last = last, key
		}
	}
	return nil
}
