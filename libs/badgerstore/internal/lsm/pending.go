package lsm

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/system/hostmem"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/keyindex"
	"github.com/kvorum/kvorum/libs/core/store"
)

// handOverBytes of writes are given to Badger at once. Up to aheadBytes wait while the disk is
// slow. Where memory is scarce, batches are half as large, and only one waits.
const (
	handOverBytes = 6 << 20
	aheadBytes    = 4 * handOverBytes
	// handOverWrites bounds the small writes of a large delete, each of which takes 100 bytes of memory.
	handOverWrites = 200_000
)

// pending holds the newest writes of a state. Nothing of a state is durable
// before a Sync, so that Badger need not have them one log entry at a time: it
// gets them by the thousand, while the next ones are already applied.
//
// Get and Scan look here first.
type pending struct {
	handing sync.Mutex   // held while writes are handed over
	flushes atomic.Int32 // calls of Flush in progress
	failed  error        // of a hand-over; there is none after it
	space   *datadir.Space

	committer *committer

	index     *keyindex.Index              // of what Badger has
	versions  atomic.Pointer[versionCache] // of what Badger has
	room      []byte                       // for what Badger gets, kept for the next hand-over
	compactor *compactor
	ready     int  // see Shape.ReadyBytes
	scarce    bool // see hostmem.Scarce
	many      bool // the last hand-over had so many
	loaded    bool // Badger's memtable has writes

	sorting sync.Mutex // held while writes are added to their tree; before mu

	mu    sync.RWMutex
	young *writes // what Write adds to
	old   *writes // is being handed over, and stays until Badger has it; else empty
	// newest is the last version that is not in young. What is written in order is
	// not below it, so that a Get need not compare what it finds here with the rest.
	newest store.TS
}

// writes are some in the order in which they came.
type writes struct {
	list   []write
	index  writeIndex
	bytes  int // in their stored form
	newest store.TS
	late   bool // Badger may have newer versions
	tied   bool // Badger may have the same versions

	tree   sortedWrites
	inTree int // so many of list; whoever holds sorting changes it with mu read-locked
}

// write is one version of a key.
type write struct {
	store.Mutation
	older int32 // place of the key's next older version; -1 for none
}

func newWrites() *writes { return &writes{index: make(writeIndex, 1), tree: newSortedWrites()} }

func newIndex(opts Options, keys int64, newest store.TS) *keyindex.Index {
	index := keyindex.New(statePrefix, cmp.Or(opts.HashMask, math.MaxUint64), opts.ScanOnly)
	index.Reset(keys, newest)
	return index
}

func newPending(c *committer, opts Options) *pending {
	db := c.db
	newest := store.TS(db.MaxVersion())
	index := newIndex(opts, keysIn(db), newest)
	p := &pending{scarce: hostmem.Scarce(), space: opts.Space, ready: cmp.Or(opts.ReadyBytes, defaultReadyBytes), committer: c, compactor: newCompactor(c, opts, index), young: newWrites(), old: newWrites(), newest: newest, index: index, loaded: true}
	p.versions.Store(newVersionCache())
	return p
}

// add reports whether it is time to hand over, and whether that must be done before
// anybody reads: a write is older than what went before. A tied one has the same TS, like the parts of a
// large delete. It can wait: readers prefer the buffer, and Badger has nothing newer.
func (p *pending) add(muts []store.Mutation) (full, late, tied bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.young.expect(len(muts))
	for _, m := range muts {
		late, tied = late || m.TS < p.newest, tied || m.TS == p.newest
		p.young.add(m)
	}
	p.young.late, p.young.tied = p.young.late || late, p.young.tied || tied
	return p.full(), late, tied
}

// full reports whether it is time to hand over. p.mu is locked.
func (p *pending) full() bool {
	ws := p.young
	return ws.bytes >= handOverBytes || len(ws.list) >= handOverWrites || (p.scarce && ws.bytes >= handOverBytes/2)
}

// begin is called before Badger gets its first tables in another way.
func (p *pending) begin(tables []*table.Table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var keys int64
	for _, t := range tables {
		keys += int64(t.KeyCount())
		p.newest = max(p.newest, store.TS(t.MaxVersion()))
	}
	p.index.Reset(keys, p.newest)
}

// held is how many bytes wait for Badger.
func (p *pending) held() int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.young.bytes + p.old.bytes
}

// expect makes room for n more writes.
func (ws *writes) expect(n int) {
	ws.list, ws.index = slices.Grow(ws.list, n), ws.index.grow(len(ws.list)+n)
}

func (ws *writes) add(m store.Mutation) {
	ws.bytes += storedBytes(&m)
	ws.newest = max(ws.newest, m.TS)
	ws.index = ws.index.grow(len(ws.list) + 1)
	hash := hashKey(m.Key)
	slot, older, newer := ws.index.slot(ws.list, m.Key, hash), int32(-1), int32(-1)
	if slot.hash != 0 {
		older = slot.at
	}
	for older >= 0 && ws.list[older].TS > m.TS {
		newer, older = older, ws.list[older].older
	}
	if older >= 0 && ws.list[older].TS == m.TS { // written again
		ws.list[older].Mutation = m
		ws.inTree = min(ws.inTree, int(older))
		return
	}
	if at := int32(len(ws.list)); newer < 0 {
		*slot = indexSlot{hash, at}
	} else {
		ws.list[newer].older = at
	}
	ws.list = append(ws.list, write{m, older})
}

// find is a key's newest write at or before ts, which supersedes all that
// Badger has of the key.
func (p *pending) find(key []byte, ts store.TS) (m store.Mutation, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	m, ok = p.young.find(key, ts)
	if !ok {
		m, ok = p.old.find(key, ts)
	}
	return m, ok
}

func (ws *writes) find(key []byte, ts store.TS) (m store.Mutation, ok bool) {
	slot := ws.index.slot(ws.list, key, hashKey(key))
	if slot.hash == 0 {
		return m, false
	}
	for at := slot.at; at >= 0; at = ws.list[at].older {
		if ws.list[at].TS <= ts {
			return ws.list[at].Mutation, true
		}
	}
	return m, false
}
