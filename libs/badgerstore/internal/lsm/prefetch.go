package lsm

import (
	"iter"
	"math/rand/v2"
	"os"
	"sync"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/badgerstore/disk"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Tables are memory-mapped. A page fault reads the device's whole read-ahead window, often 32 times a
// block, and Go cannot run another goroutine on that processor meanwhile. So while lookups miss the page
// cache, they first load their blocks with system calls. For scans, see readAhead.
const (
	// One in probeEvery lookups checks the page cache. After a miss, the next coldLookups all do.
	probeEvery  = 64
	coldLookups = 128
	// loadBytesMax is how much of a larger block is loaded. The kernel reads the rest ahead.
	loadBytesMax = 48 << 10
	// prefetchKeysMax bounds the page cache that one Prefetch fills.
	prefetchKeysMax = 2048
)

var loadBuffers = sync.Pool{New: func() any { return new([loadBytesMax]byte) }}

var _ store.Prefetcher = (*stateView)(nil)

// loadIfCold is called before a key is looked up in the tables.
func (v *stateView) loadIfCold(key []byte) {
	if v.state.cold.Load() > 0 {
		v.state.cold.Add(-1)
	} else if rand.N(probeEvery) != 0 {
		return
	}
	v.eachUncached(key, func(f *os.File, buf []byte, offset int64) {
		_, _ = f.ReadAt(buf, offset) // the lookup meets the same error
	})
}

// Prefetch implements store.Prefetcher. It does nothing while lookups hit the page cache.
func (v *stateView) Prefetch(keys iter.Seq[[]byte]) {
	if v.state.cold.Load() <= 0 || v.enter() != nil {
		return
	}
	defer v.leave()
	defer v.state.guardRead(new(error)) // Get reports it
	n, missed := int32(0), false
	for key := range keys {
		v.eachUncached(key, func(f *os.File, buf []byte, offset int64) {
			missed = true
			disk.ReadAhead(f, offset, int64(len(buf)))
		})
		n++
		if n == prefetchKeysMax {
			break
		}
	}
	if missed { // the lookups of these keys will hit the page cache, which says nothing about later ones
		v.state.expectCold(n + coldLookups)
	}
}

// expectCold makes at least the next n lookups check the page cache.
func (s *State) expectCold(n int32) { s.cold.Store(max(s.cold.Load(), n)) }

// eachUncached calls load for the blocks that may have a key and are not in the page cache. buf has their size.
func (v *stateView) eachUncached(key []byte, load func(f *os.File, buf []byte, offset int64)) {
	buf := loadBuffers.Get().(*[loadBytesMax]byte)
	defer loadBuffers.Put(buf)
	stored := stateKey(key)
	badgerx.EachTableFor(v.state.db, stored, func(t *table.Table) {
		offset, length := sstable.Extent(t, stored)
		if part := buf[:min(length, loadBytesMax)]; length > 0 && disk.Uncached(t.Fd, part, int64(offset)) {
			v.state.expectCold(coldLookups)
			load(t.Fd, part, int64(offset))
		}
	})
}
