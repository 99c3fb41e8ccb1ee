package keyindex

import (
	"math"
	"runtime/debug"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/store"
)

// slot is an element of the key index's hash table. It describes the newest version of a key in Badger, either by its position in
// a table or by an upper bound of its timestamp. The two layouts are, with widths in bits:
//
//	1  tag(8)  table(32)  block(12)  entry(11)
//	0  tag(8)  bound(55)
//
// The tag is a part of the key's hash. Keys with the same hash bucket and tag share a slot. A position then belongs to only one
// of those keys, whereas a timestamp bound is valid for all of them.
type slot uint64

const (
	entryBits = 11
	blockBits = 12
	tableBits = 32
	boundBits = tableBits + blockBits + entryBits
	tagBits   = 8

	entryFlag = slot(1) << (tagBits + boundBits)
	tagMask   = slot(1<<tagBits-1) << boundBits
	unbounded = store.TS(1)<<boundBits - 1
)

// entrySlot encodes the position of a table entry as a slot. ok is false if a number does not fit, which happens for some entries
// in the large tables of earlier releases.
func entrySlot(table uint64, block, entry int) (p slot, ok bool) {
	ok = table>>tableBits == 0 && block>>blockBits == 0 && entry>>entryBits == 0
	return entryFlag | slot(table<<(blockBits+entryBits)) | slot(block<<entryBits) | slot(entry), ok
}

func boundSlot(ts store.TS) slot { return slot(min(ts, unbounded)) }

func (p slot) isEntry() bool { return p&entryFlag != 0 }

func (p slot) entry() (table uint64, block, entry int) {
	return uint64(p) >> (blockBits + entryBits) & (1<<tableBits - 1), int(p >> entryBits & (1<<blockBits - 1)), int(p & (1<<entryBits - 1))
}

func (p slot) bound() store.TS {
	if ts := store.TS(p) & unbounded; ts != unbounded {
		return ts
	}
	return math.MaxUint64
}

// buckets is a hash table of slots with one writer and concurrent readers.
type buckets struct {
	slots   []atomic.Uint64 // in each bucket, the free (zero) slots come last
	keys    int64           // the estimated number of keys, which determined len(slots)
	evicted atomic.Int64    // keys that have lost their slot
	omitted atomic.Int64    // keys for which a rebuild found no slot
	// complete means that all keys were indexed: if a key has no slot and its bucket is not full, Badger does not have the key.
	complete bool
}

const (
	bucketSlots = 8 // one cache line
	slotsMin    = 1 << 14
	slotsMax    = 1 << 25
)

// newBuckets allocates at least two slots per key, so that few buckets are full, but uses at most a sixteenth of the process's
// memory limit.
func newBuckets(keys int64) *buckets {
	most := min(slotsMax, debug.SetMemoryLimit(-1)/16/8)
	n := int64(slotsMin)
	for n < 2*keys && 2*n <= most {
		n *= 2
	}
	return &buckets{slots: make([]atomic.Uint64, n), keys: keys}
}

// missesMax returns the number of lookups that the index may fail to answer before rebuilding it pays off.
func (b *buckets) missesMax() int64 {
	if b.complete && b.evicted.Load() < int64(len(b.slots)/32) {
		return math.MaxInt64
	}
	return max(b.keys, slotsMin) / 16
}

// find returns the value (p) and address (at) of the slot for a key's hash. If the key has no slot, free is an unused slot in the
// key's hash bucket, or nil if that bucket is full.
func (b *buckets) find(hash uint64) (p slot, at, free *atomic.Uint64) {
	bucket, tag := b.bucket(hash)
	for i := range bucket {
		switch p := slot(bucket[i].Load()); {
		case p == 0:
			return 0, nil, &bucket[i]
		case p&tagMask == tag:
			return p &^ tagMask, &bucket[i], nil
		}
	}
	return 0, nil, nil
}

func (b *buckets) bucket(hash uint64) (bucket []atomic.Uint64, tag slot) {
	begin := int(hash>>32) & (len(b.slots) - 1) &^ (bucketSlots - 1)
	return b.slots[begin : begin+bucketSlots], slot(hash) << boundBits & tagMask
}

// set stores the slot for a key's hash. If the key's hash bucket is full, it evicts another key.
func (b *buckets) set(hash uint64, p slot) {
	_, at, free := b.find(hash)
	bucket, tag := b.bucket(hash)
	switch {
	case at != nil:
	case free != nil:
		at = free
	default:
		at = &bucket[hash>>tagBits%bucketSlots]
		b.evicted.Add(1)
	}
	at.Store(uint64(p | tag))
}
