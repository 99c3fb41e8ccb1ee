package badgerstore

import (
	"math"
	"runtime/debug"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/core/store"
)

// keyPlace is what is known of the newest version that Badger has of a key: which entry of a
// table it is, or that it is not above a limit.
//
//	1  tag(8)  table(32)  block(12)  number in the block(11)
//	0  tag(8)  limit(55)
//
// Keys with the same tag share a place. An entry is that of one of them, a limit is true for
// all.
type keyPlace uint64

const (
	entryBits = 11
	blockBits = 12
	tableBits = 32
	limitBits = tableBits + blockBits + entryBits
	tagBits   = 8

	entryPlace = keyPlace(1) << (tagBits + limitBits)
	tagMask    = keyPlace(1<<tagBits-1) << limitBits
	unlimited  = store.TS(1)<<limitBits - 1
)

// entryAt is the place of an entry. Those far behind in a table of an older version have none.
func entryAt(table uint64, block, entry int) (p keyPlace, ok bool) {
	ok = table>>tableBits == 0 && block>>blockBits == 0 && entry>>entryBits == 0
	return entryPlace | keyPlace(table<<(blockBits+entryBits)) | keyPlace(block<<entryBits) | keyPlace(entry), ok
}

func limitAt(ts store.TS) keyPlace { return keyPlace(min(ts, unlimited)) }

func (p keyPlace) isEntry() bool { return p&entryPlace != 0 }

func (p keyPlace) entry() (table uint64, block, entry int) {
	return uint64(p) >> (blockBits + entryBits) & (1<<tableBits - 1), int(p >> entryBits & (1<<blockBits - 1)), int(p & (1<<entryBits - 1))
}

func (p keyPlace) limit() store.TS {
	if ts := store.TS(p) & unlimited; ts != unlimited {
		return ts
	}
	return math.MaxUint64
}

// groups are places. A key has one of those of the group that its hash tells. They are read
// while one goroutine changes them.
type groups struct {
	places []atomic.Uint64 // of each group the free ones, which are 0, are the last
	keys   int64           // for about how many they were made
	lacks  atomic.Int64    // keys that have lost theirs
	// whole: a key without a place, in whose group one is free, is not in Badger.
	whole bool
}

const (
	groupPlaces = 8 // a line of the processor's cache
	placesMin   = 1 << 14
	placesMost  = 1 << 25
)

// newGroups has two places or more for each key, so that few groups are full, if that takes
// less than a 16th of the memory that the process may use.
func newGroups(keys int64) *groups {
	most := min(placesMost, debug.SetMemoryLimit(-1)/16/8)
	n := int64(placesMin)
	for n < 2*keys && 2*n <= most {
		n *= 2
	}
	return &groups{places: make([]atomic.Uint64, n), keys: keys}
}

// patience is after how many searches for keys it pays to give places to all of them.
func (g *groups) patience() int64 {
	if g.whole && g.lacks.Load() < int64(len(g.places)/32) {
		return math.MaxInt64
	}
	return max(g.keys, placesMin) / 16
}

// find is the place of a key, and where that is. A key without one may get the free one.
func (g *groups) find(hash uint64) (p keyPlace, at, free *atomic.Uint64) {
	group, tag := g.group(hash)
	for i := range group {
		switch p := keyPlace(group[i].Load()); {
		case p == 0:
			return 0, nil, &group[i]
		case p&tagMask == tag:
			return p &^ tagMask, &group[i], nil
		}
	}
	return 0, nil, nil
}

func (g *groups) group(hash uint64) (group []atomic.Uint64, tag keyPlace) {
	begin := int(hash>>32) & (len(g.places) - 1) &^ (groupPlaces - 1)
	return g.places[begin : begin+groupPlaces], keyPlace(hash) << limitBits & tagMask
}

// give gives a key a place, if need be that of another one.
func (g *groups) give(hash uint64, p keyPlace) {
	_, at, free := g.find(hash)
	group, tag := g.group(hash)
	switch {
	case at != nil:
	case free != nil:
		at = free
	default:
		at = &group[hash>>tagBits%groupPlaces]
		g.lacks.Add(1)
	}
	at.Store(uint64(p | tag))
}
