package pending

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// Hot is the cache of recent writes. For each recently written key, it has what the next write needs to know: the key's record
// without its value, or that the key does not exist. It reflects the state before the current batch, and saves a read of the
// store for each write. Its contents affect only speed.
//
// Hot is a hash table with open addressing, whose slots are called places. It identifies a key by a 128-bit cryptographic hash,
// and does not store the key itself. A key is in one of the hotReach consecutive places that start at the index given by its
// hash. If all of them are taken and the table cannot grow, a new key evicts the key with the oldest write among them. Places
// contain no pointers, so the garbage collector need not scan them.
type Hot struct {
	places     []hotPlace
	tombstones []RangeTombstone
}

// hotPlace is one element of the hash table: a key's hash and its record. A version of 0 means that the key does not exist.
type hotPlace struct {
	id                               hotID
	mod, create, version, lease, ttl int64
	sub, size                        uint32 // the field sub also holds the bit hotOwned
}

// hotOwned is the bit of hotPlace.sub that stores stored.Record.Owned. No sub-revision is large enough to need that bit.
const hotOwned = 1 << 31

// hotID is the first half of a key's SHA-256. It is all zero in a slot of the hash table that was never used.
type hotID [16]byte

// hotNobody marks the slot of an evicted key in the hash table. A search must continue past it, unlike at a slot that was never
// used.
var hotNobody = hotID{15: 1}

const (
	hotReach = 16
	// The hash table starts with hotPlacesMin slots, and doubles up to hotPlacesMax, which is 12 MiB for about 200,000 keys.
	hotPlacesMin = 3 << 8
	hotPlacesMax = 3 << 16
)

// NewHot returns an empty cache.
func NewHot() *Hot { return &Hot{places: make([]hotPlace, hotPlacesMin)} }

func idOf(key []byte) hotID {
	sum := sha256.Sum256(key)
	return hotID(sum[:])
}

// find returns a key's slot in the hash table. If the key is not in the cache, it returns the slot that the key would take.
func (h *Hot) find(id hotID) (p *hotPlace, known bool) {
	at, _ := bits.Mul64(binary.LittleEndian.Uint64(id[:]), uint64(len(h.places)-hotReach))
	reach := h.places[at : at+hotReach]
	p = &reach[0]
	for i := range reach {
		switch q := &reach[i]; {
		case q.id == id:
			return q, true
		case q.id == hotID{}: // a used slot never becomes free again, so the key cannot be in a later slot
			return q, false
		case q.mod < p.mod:
			p = q
		}
	}
	return p, false
}

// Get returns the cached record of a key, without its value. If known is false, the caller must read the store.
func (h *Hot) Get(key []byte) (rec stored.Record, exists, known bool) {
	p, known := h.find(idOf(key))
	if !known || p.version == 0 || h.deletedSince(key, p.mod) {
		return stored.Record{}, false, known
	}
	return p.record(), true, true
}

func (p *hotPlace) record() stored.Record {
	return stored.Record{
		Mod: p.mod, Create: p.create, Version: p.version, Lease: p.lease, TTL: p.ttl,
		Sub: p.sub &^ hotOwned, Size: p.size, Owned: p.sub&hotOwned != 0,
	}
}

// take returns the record in this slot of the hash table, and evicts its key.
func (p *hotPlace) take() (rec stored.Record, exists bool) {
	rec, exists = p.record(), p.version > 0
	*p = hotPlace{id: hotNobody}
	return rec, exists
}

// FindAll returns the hash table's slots for several keys, with nil for each key that is not cached. It is much faster than
// separate lookups, because the processor overlaps the memory loads.
func (h *Hot) FindAll(keys [][]byte) []*hotPlace {
	ids, places := make([]hotID, len(keys)), make([]*hotPlace, len(keys))
	for i, key := range keys {
		ids[i] = idOf(key)
	}
	for i, id := range ids {
		if p, known := h.find(id); known && !h.deletedSince(keys[i], p.mod) {
			places[i] = p
		}
	}
	return places
}

// Set remembers the newest version of a key.
func (h *Hot) Set(v *Version) {
	if v.Forgotten || (v.Deleted && mutant.Is(mutant.HotKeepsDeleted)) {
		return
	}
	rec := v.Rec
	h.put(hotPlace{idOf(v.Key), rec.Mod, rec.Create, rec.Version, rec.Lease, rec.TTL, rec.Sub | uint32(stored.Bit(rec.Owned))*hotOwned, rec.Size})
}

func (h *Hot) put(new hotPlace) {
	p, known := h.find(new.id)
	if !known && p.id != (hotID{}) && p.id != hotNobody && len(h.places) < hotPlacesMax {
		smaller := h.places
		h.places = make([]hotPlace, 2*len(smaller))
		for _, old := range smaller {
			if old.id != (hotID{}) && old.id != hotNobody {
				h.put(old)
			}
		}
		p, _ = h.find(new.id)
	}
	*p = new
}
