package lsm

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/store"
)

// The cache has at most 4 MiB.
const (
	versionCacheSlots      = 4096
	versionCacheEntryBytes = 1 << 10 // the largest key and value that are cached, together
)

// versionCache caches versions that needed a search in Badger. These are mostly in the memtable, where the key index knows a
// key's timestamp but not its position.
//
// A version is found only by its exact timestamp, so newer writes invalidate nothing.
type versionCache struct {
	seed  maphash.Seed
	slots [versionCacheSlots]atomic.Pointer[cachedVersion]
}

type cachedVersion struct {
	key   string
	ts    store.TS
	value []byte
}

func newVersionCache() *versionCache { return &versionCache{seed: maphash.MakeSeed()} }

func (c *versionCache) slot(key []byte) *atomic.Pointer[cachedVersion] {
	return &c.slots[maphash.Bytes(c.seed, key)%versionCacheSlots]
}

// get returns the value that was written to a key at exactly ts.
func (c *versionCache) get(key []byte, ts store.TS) (value []byte, ok bool) {
	if v := c.slot(key).Load(); v != nil && v.ts == ts && v.key == string(key) {
		return v.value, true
	}
	return nil, false
}

// put caches a version, unless it is too large. It evicts any other entry in the key's slot.
func (c *versionCache) put(key []byte, ts store.TS, value []byte) {
	if len(key)+len(value) <= versionCacheEntryBytes {
		c.slot(key).Store(&cachedVersion{string(key), ts, value})
	}
}
