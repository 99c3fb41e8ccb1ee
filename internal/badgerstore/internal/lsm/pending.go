package lsm

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/keyindex"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/resources"
)

// The buffered writes are passed to Badger once they reach handOverBytes. While the disk is slow, up to aheadBytes are buffered.
// If memory is scarce, batches are half as large, and the writer waits as soon as a second batch is full.
const (
	handOverBytes = 6 << 20
	aheadBytes    = 4 * handOverBytes
	// handOverWrites bounds the number of writes in a batch. It matters for a large delete, whose writes are small but take 100
	// bytes of memory each.
	handOverWrites = 200_000
)

// pending is the write buffer of a state. The state need not be durable before Sync, so Badger need not get the writes of each
// Raft log entry separately. Badger gets thousands of writes at a time, in a "hand-over" that runs in the background while the
// next entries are applied.
//
// Get and Scan look in the buffer before they look in Badger.
type pending struct {
	handing sync.Mutex   // held while buffered writes are passed to Badger
	flushes atomic.Int32 // calls of Flush in progress
	failed  error        // the error from passing writes to Badger; none are passed after it
	space   *datadir.Space

	committer *committer

	index     *keyindex.Index              // indexes Badger's tables
	versions  atomic.Pointer[versionCache] // caches versions that were read from Badger
	room      []byte                       // the encoding buffer, reused for each batch that is passed to Badger
	compactor *compactor
	ready     int  // see Shape.ReadyBytes
	scarce    bool // see resources.MemoryIsScarce
	many      bool // the last batch passed to Badger had at least p.ready bytes
	loaded    bool // Badger's memtable has writes

	sorting sync.Mutex // held while writes are added to writes.tree; locked before mu

	mu    sync.RWMutex
	young *writes // the buffer that Write adds to
	old   *writes // the buffer that is being passed to Badger; empty once Badger has it
	// newest is the highest timestamp in the buffer old and in Badger. New writes normally have no lower timestamp, so a version
	// that Get finds in a buffer need not be compared with Badger's versions.
	newest store.TS
}

// writes is one buffer of writes, listed in the order of their arrival.
type writes struct {
	list   []write
	index  writeIndex
	bytes  int // the size of the writes in their stored form
	newest store.TS
	late   bool // Badger may have newer versions than some of these writes
	tied   bool // Badger may have versions with the same timestamp as some of these writes

	tree sortedWrites
	// inTree is how many elements of list are in tree. The holder of pending.sorting changes it, with pending.mu read-locked.
	inTree int
}

// write is one version of a key.
type write struct {
	store.Mutation
	older int32 // the index in writes.list of the key's next older version; -1 for none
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
	p := &pending{scarce: resources.MemoryIsScarce(), space: opts.Space, ready: cmp.Or(opts.ReadyBytes, defaultReadyBytes), committer: c, compactor: newCompactor(c, opts, index), young: newWrites(), old: newWrites(), newest: newest, index: index, loaded: true}
	p.versions.Store(newVersionCache())
	return p
}

// add appends writes to the buffer. Its results are:
//
//   - full: it is time to pass the buffer to Badger.
//   - late: a write is older than what was passed to Badger before, so the buffer must be passed on before anybody reads.
//   - tied: a write has the same timestamp as the newest write passed to Badger, as the parts of a large delete do. A tied write
//     can stay in the buffer, because readers prefer the buffer and Badger has nothing newer.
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

// full reports whether it is time to pass the buffered writes to Badger. p.mu must be locked.
func (p *pending) full() bool {
	ws := p.young
	return ws.bytes >= handOverBytes || len(ws.list) >= handOverWrites || (p.scarce && ws.bytes >= handOverBytes/2)
}

// begin updates p.newest and resets the key index, before a bulk load adds its tables to Badger.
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

// held returns the bytes of the buffered writes.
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
	if older >= 0 && ws.list[older].TS == m.TS { // the same version is written again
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

// find returns a key's newest buffered write at or before ts. That write supersedes all versions of the key in Badger.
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
	if len(ws.list) == 0 { // the index can still be large, and a lookup in it would miss the CPU's cache
		return m, false
	}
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
