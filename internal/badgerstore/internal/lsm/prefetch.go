package lsm

import (
	"iter"
	"math/rand/v2"
	"sync"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Tables are memory-mapped. A page fault reads the device's whole read-ahead window, which is often 32 times the size of a block,
// and Go cannot run another goroutine on that processor meanwhile. So as long as key lookups miss the page cache, each lookup
// first loads its blocks with system calls. For scans, see readAhead.
const (
	// One in probeEvery lookups checks whether its blocks are in the page cache. After a miss, each of the next coldLookups
	// lookups checks.
	probeEvery  = 64
	coldLookups = 128
	// loadBytesMax is how much of a larger block is loaded. The kernel reads the rest ahead.
	loadBytesMax = 48 << 10
	// prefetchKeysMax bounds the page cache that one Prefetch fills.
	prefetchKeysMax = 2048
)

var loadBuffers = sync.Pool{New: func() any { return new([loadBytesMax]byte) }}

var _ store.Prefetcher = (*stateView)(nil)

// checksCache reports whether a lookup should check that its blocks are in the page cache, and load them otherwise. It must be
// called once for each lookup in the tables.
func (s *State) checksCache() bool {
	if s.cold.Load() > 0 {
		s.cold.Add(-1)
		return true
	}
	return rand.N(probeEvery) == 0
}

// loadBlock returns when a block is in the page cache.
func (s *State) loadBlock(t *table.Table, offset, length int) {
	s.ifUncached(t, offset, length, func(buf []byte) {
		_, _ = t.Fd.ReadAt(buf, int64(offset)) // if this read fails, so does the lookup
	})
}

// ifUncached calls load unless a block is in the page cache. buf has the size to load.
func (s *State) ifUncached(t *table.Table, offset, length int, load func(buf []byte)) {
	buf := loadBuffers.Get().(*[loadBytesMax]byte)
	defer loadBuffers.Put(buf)
	if part := buf[:min(length, loadBytesMax)]; disk.Uncached(t.Fd, part, int64(offset)) {
		s.expectCold(coldLookups)
		load(part)
	}
}

// Prefetch implements store.Prefetcher. It does nothing while lookups hit the page cache.
func (v *stateView) Prefetch(keys iter.Seq[[]byte]) {
	if v.state.cold.Load() <= 0 || v.enter() != nil {
		return
	}
	defer v.leave()
	defer v.state.guardRead(new(error)) // ignore corruption here: Get reports it
	n, missed := int32(0), false
	start := func(t *table.Table, offset, length int) {
		v.state.ifUncached(t, offset, length, func(buf []byte) {
			missed = true
			disk.ReadAhead(t.Fd, int64(offset), int64(len(buf)))
		})
	}
	for key := range keys {
		if stored := stateKey(key); !v.state.pending.index.Locate(stored, start) {
			v.state.eachSearched(stored, start)
		}
		n++
		if n == prefetchKeysMax {
			break
		}
	}
	// The lookups of the prefetched keys will hit the page cache, which says nothing about later lookups.
	if missed {
		v.state.expectCold(n + coldLookups)
	}
}

// expectCold makes at least the next n lookups check the page cache.
func (s *State) expectCold(n int32) { s.cold.Store(max(s.cold.Load(), n)) }

// eachSearched calls fn for the blocks that Badger's search for a key may read. stored is the key with its prefix.
func (s *State) eachSearched(stored []byte, fn func(t *table.Table, offset, length int)) {
	badgerx.EachTableFor(s.db, stored, func(t *table.Table) {
		if offset, length := sstable.Extent(t, stored); length > 0 {
			fn(t, offset, length)
		}
	})
}
