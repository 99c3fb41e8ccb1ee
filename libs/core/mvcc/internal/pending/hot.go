package pending

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
)

// Hot remembers, for the keys that were written last, what a write needs to know
// of its predecessor: the record without its value, or that there is none. It is
// as of the last applied entry, and saves the applier a read of the store for
// each write. What it holds decides nothing but speed.
//
// A key is known by its hash, which no two keys share, and is in one of the
// hotReach places that begin where the hash says; if others have them all, it takes
// that of the one whose write is the oldest. Places have no pointers, so that the
// garbage collector passes them by.
type Hot struct {
	places     []hotPlace
	tombstones []RangeTombstone
}

// hotPlace is a key with its record. A version of 0 says that the key does not
// exist.
type hotPlace struct {
	id                               hotID
	mod, create, version, lease, ttl int64
	sub, size                        uint32 // sub includes hotOwned
}

// hotOwned is stored.Record.Owned, in a bit that no sub needs.
const hotOwned = 1 << 31

// hotID is the first half of a key's SHA-256; all zero in a place that is free.
type hotID [16]byte

// hotNobody has the place of a key that was forgotten, so that those behind it are found.
var hotNobody = hotID{15: 1}

const (
	hotReach = 16
	// The table begins with the former number of places and is doubled up to the
	// latter, of 12 MiB: about 200,000 keys.
	hotPlacesMin = 3 << 8
	hotPlacesMax = 3 << 16
)

// NewHot returns an empty cache.
func NewHot() *Hot { return &Hot{places: make([]hotPlace, hotPlacesMin)} }

func idOf(key []byte) hotID {
	sum := sha256.Sum256(key)
	return hotID(sum[:])
}

// find is the place of a key, or the one it would take.
func (h *Hot) find(id hotID) (p *hotPlace, known bool) {
	at, _ := bits.Mul64(binary.LittleEndian.Uint64(id[:]), uint64(len(h.places)-hotReach))
	reach := h.places[at : at+hotReach]
	p = &reach[0]
	for i := range reach {
		switch q := &reach[i]; {
		case q.id == id:
			return q, true
		case q.id == hotID{}: // no place becomes free again, so the key is not behind it
			return q, false
		case q.mod < p.mod:
			p = q
		}
	}
	return p, false
}

// Get returns the record of a key without its value; known is false where the
// store must be asked.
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

// take is record, and forgets the key.
func (p *hotPlace) take() (rec stored.Record, exists bool) {
	rec, exists = p.record(), p.version > 0
	*p = hotPlace{id: hotNobody}
	return rec, exists
}

// FindAll finds the places of some keys, nil for those that are not known. The processor
// fetches them from memory at the same time, which takes a fraction of one after the other.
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
