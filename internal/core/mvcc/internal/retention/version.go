package retention

import (
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// Version is one version of a key: a put, or the marker of its deletion.
type Version struct {
	Key []byte
	// Mod is the revision of the change, and Sub its index among the changes of that revision.
	Mod, Sub int64
	// Create is the key's create revision. In a marker, it is that of the key that was deleted, or 0 if the key did
	// not exist.
	Create         int64
	Version, Lease int64
	// TTL is the key's own time to live in milliseconds, or the marker's. 0 means none.
	TTL int64
	// Size is the length of the value, whether or not Value is set.
	Size int64
	// Value is either the whole value or empty. Reader.Value always returns the value.
	Value []byte

	Time         int64 // Unix time in nanoseconds; 0 before cluster version 3
	Author, Note string
	// Replaced is the time at which the next version replaced this one. In a marker it is the marker's own time, and in a live
	// record 0.
	Replaced int64

	// Deleted says that the version is a marker. Only a marker can be Expired, which means that the key's time had
	// run out, or Purged, which means that a bucket has purged the key.
	Deleted, Expired, Purged bool
	// Owned says that the key was created through a bucket. It is never set in versions that were retained before cluster version
	// 7.
	Owned bool

	// inExpiries says that this marker is counted in its rule's Counts.Expiries.
	inExpiries bool
	// rule is the id of the rule that has the version as a row, and number is the row's number in its list. Both are
	// 0 for a live record.
	rule   uint64
	number int64
	// valueAt is 0 if the version's row has its value. Otherwise the value has not been copied yet, and valueAt is the timestamp
	// at which the store's history has it. Invariant: Rule.hold is then set, and is not later than valueAt.
	valueAt store.TS
}

// Position returns the revision and sub-revision of the version's event. Live records that were restored from a backup all have
// sub-revision 0, so the keys of one revision can have the same position.
func (v *Version) Position() api.Position { return api.Position{Revision: v.Mod, Sub: v.Sub} }

// creates reports whether the version is the put that created its key.
func (v *Version) creates() bool { return !v.Deleted && v.Create == v.Mod }

// Live reports whether the version is the key's current record in the store, rather than a row of a retention rule.
func (v *Version) Live() bool { return v.rule == 0 }

// fields encodes or decodes the version's row. The key, the rule and the number are in the row's state key.
func (v *Version) fields(c *codec) {
	c.flags(&v.Deleted, &v.Expired, &v.Purged, &v.Owned, &v.inExpiries)
	c.ints(&v.Mod, &v.Sub, &v.Create, &v.Version, &v.Lease, &v.TTL, &v.Size, &v.Time, &v.Replaced)
	c.text(&v.Author)
	c.text(&v.Note)
	c.ts(&v.valueAt)
	if v.valueAt == 0 && v.Size <= InlineBytes {
		c.bytes(&v.Value)
	}
}

// chunks returns the number of further rows that hold the value. It is 0 for an inline or uncopied value.
func (v *Version) chunks() int {
	if v.valueAt != 0 || v.Size <= InlineBytes {
		return 0
	}
	return int((v.Size + chunkBytes - 1) / chunkBytes)
}

// bytes returns what the version counts for in Counts.Bytes and in quotas.
func (v *Version) bytes() int64 { return int64(len(v.Key)) + v.Size }

// head describes the list of versions that a retention rule keeps of one key. It is stored in the key's head row, which does not
// exist if the head is zero.
type head struct {
	// The key's retained versions have the numbers in [first, next). When the last version is removed, both fields return to 0.
	first, next int64
	// deleted says that the last row is a marker and the key's newest version. Invariant: the list then has a row,
	// and the key has no live record.
	deleted bool
	// expired says that the delete marker at the end of the list is counted in the rule's Counts.Expiries. Invariant: expired
	// implies deleted.
	expired bool
	// gone is the newest delete marker that was removed from the list. The list says nothing about the key before that moment.
	gone Moment
	// created is the newest put that created the key and was removed from the list.
	created Moment
	// due is the time of the key's entry in the expiry queue, or 0 if the key has no entry. The time can be too early; the sweep
	// then removes nothing, and only computes it again.
	due int64
	// firstUncopied is the number of the first version whose value may not have been copied from the store's history yet.
	// Invariant: first <= firstUncopied <= next.
	firstUncopied int64
}

func (h *head) fields(c *codec) {
	c.flags(&h.deleted, &h.expired)
	c.ints(&h.first, &h.next, &h.gone.Revision, &h.gone.Time, &h.created.Revision, &h.created.Time, &h.due, &h.firstUncopied)
}

// rows returns the number of the list's rows.
func (h *head) rows() int64 { return h.next - h.first }

// length returns the number of the key's versions as Policy.Versions counts them: the retained rows, plus the live record unless
// the newest row is a delete marker.
func (h *head) length() int64 {
	if h.deleted {
		return h.rows()
	}
	return h.rows() + 1
}
