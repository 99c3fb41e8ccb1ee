package retained

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Version is a put of a key, or the marker of its deletion.
type Version struct {
	Key      []byte
	Mod, Sub int64
	// Create is the key's create revision; in a marker, that of the key that was deleted.
	Create, Version, Lease int64
	// TTL is the key's own time to live in milliseconds, or the marker's.
	TTL  int64
	Size int64 // of the value
	// Value is set if it was at hand. Reader.Value always returns it.
	Value []byte

	Time         int64 // Unix time in nanoseconds; 0 before cluster version 3
	Author, Note string
	// Replaced is the time of the next version; in a marker its own time, in a live record 0.
	Replaced int64

	// Deleted: it is a marker, Expired: of an expiry, Purged: of a bucket's purge of the key.
	Deleted, Expired, Purged bool
	// Owned says that the key was created through a bucket. Rows from before cluster version 7 never have it.
	Owned bool

	tallied bool   // the marker is part of its rule's Counts.Expiries
	rule    uint64 // whose row it is; 0 for a live record
	number  int64
	at      store.TS // not 0: the value has not been copied, and is the key's as of this TS
}

// Position returns the position of the version's event. Live records that were restored from
// a backup all have sub 0, so the keys of one revision can have the same position.
func (v *Version) Position() api.Position { return api.Position{Revision: v.Mod, Sub: v.Sub} }

// creates reports whether the version is the put that created its key.
func (v *Version) creates() bool { return !v.Deleted && v.Create == v.Mod }

// Live reports whether the version is a live record, rather than a row of a rule.
func (v *Version) Live() bool { return v.rule == 0 }

func (v *Version) fields(c *codec) {
	c.flags(&v.Deleted, &v.Expired, &v.Purged, &v.Owned, &v.tallied)
	c.ints(&v.Mod, &v.Sub, &v.Create, &v.Version, &v.Lease, &v.TTL, &v.Size, &v.Time, &v.Replaced)
	c.text(&v.Author)
	c.text(&v.Note)
	c.ts(&v.at)
	if v.at == 0 && v.Size <= InlineBytes {
		c.bytes(&v.Value)
	}
}

// chunks is the number of rows that hold the value.
func (v *Version) chunks() int {
	if v.at != 0 || v.Size <= InlineBytes {
		return 0
	}
	return int((v.Size + chunkBytes - 1) / chunkBytes)
}

func (v *Version) bytes() int64 { return int64(len(v.Key)) + v.Size }

// head describes the rows of a key's list. The zero head has no row.
type head struct {
	first, next int64 // the rows have the numbers in [first, next)
	deleted     bool  // the last row is the key's newest version
	expired     bool  // and that marker is part of the rule's Counts.Expiries
	// gone is the newest marker that was removed from the list: nothing is known of the key
	// before it.
	gone Moment
	// created is the newest creation that was removed from the list.
	created Moment
	due     int64 // the time of the key's entry in the expiry queue; 0: it has none
	// copied: rows from this number on may have values that are yet to be copied.
	copied int64
}

func (h *head) fields(c *codec) {
	c.flags(&h.deleted, &h.expired)
	c.ints(&h.first, &h.next, &h.gone.Revision, &h.gone.Time, &h.created.Revision, &h.created.Time, &h.due, &h.copied)
}

func (h *head) rows() int64 { return h.next - h.first }

// length is that of the list, with the live record.
func (h *head) length() int64 {
	if h.deleted {
		return h.rows()
	}
	return h.rows() + 1
}
