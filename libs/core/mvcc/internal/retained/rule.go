package retained

import (
	"math"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Policy says which versions a rule keeps. An age of 0 means no limit. No age applies to a
// live record.
type Policy struct {
	// Versions is the length of a key's list at most, the live record or marker included.
	Versions int64
	// ReplacedForMillis limits the time since a version was replaced, MaxAgeMillis the time
	// since it was written. They apply to all but the newest version of a key.
	ReplacedForMillis, MaxAgeMillis int64
	// DeletedForMillis after its deletion, a key's whole list is removed.
	DeletedForMillis int64
	// ExpiredForMillis, if not 0, takes its place for a key that expired.
	ExpiredForMillis int64
}

// Moment is a revision with its time in Unix nanoseconds.
type Moment struct{ Revision, Time int64 }

// Counts are the sums over a rule's lists. Live records are counted for buckets only, and
// while the rule is Adopting only in part.
type Counts struct {
	Versions  int64 // markers and live records included
	Bytes     int64 // of their keys and values
	Keys      int64 // live records
	LiveBytes int64 // their part of Bytes
	Deleted   int64 // keys whose newest version is a marker

	// Expiries is the part of the other counts that is due to the markers of expired keys, which a bucket can
	// hide. It is zero for other rules, and lacks the markers that were written before cluster version 7.
	Expiries Expiries
}

// Expiries counts markers of expired keys.
type Expiries struct {
	Markers, Bytes int64
	Keys           int64 // whose newest version is such a marker
}

// Rule is a retention rule with its state. Only a Writer changes one, and only its own copy.
type Rule struct {
	Prefix string
	// Bucket says that the rule is a bucket's history depth. It has a revision index, and can
	// share its prefix with an administrator's rule.
	Bucket bool
	Policy
	Counts
	// Since is when the rule was created. It knows nothing of versions that had been replaced
	// by then.
	Since Moment
	// Forgotten is the newest deletion whose whole list was removed.
	Forgotten Moment
	// Last is the newest revision that a list of the rule has had.
	Last int64

	id      uint64
	dirty   bool  // its row is out of date; only during an entry
	removed bool  // its rows are being deleted, from cursor on
	due     int64 // no entry of the expiry queue is earlier; 0: the queue is empty
	queued  int64 // entries of the expiry queue
	churn   int64 // about how many rows it has ever deleted

	// A pass visits all keys of the rule, and goes on at cursor. With again, another follows.
	passing, again bool
	cursor         []byte
	// adopting: the live records from cursor on are neither counted nor indexed.
	adopting bool
	// hold is the oldest TS as of which a value has yet to be copied, holdAgain the same for
	// those that the current pass may miss or has skipped; 0 for none.
	hold, holdAgain store.TS
}

func (r *Rule) fields(c *codec) {
	c.text(&r.Prefix)
	c.flags(&r.Bucket, &r.removed, &r.passing, &r.again, &r.adopting)
	c.ints(&r.Policy.Versions, &r.ReplacedForMillis, &r.MaxAgeMillis, &r.DeletedForMillis, &r.ExpiredForMillis,
		&r.Counts.Versions, &r.Bytes, &r.Keys, &r.LiveBytes, &r.Deleted,
		&r.Since.Revision, &r.Since.Time, &r.Forgotten.Revision, &r.Forgotten.Time, &r.Last, &r.due, &r.queued, &r.churn)
	c.bytes(&r.cursor)
	c.ts(&r.hold)
	c.ts(&r.holdAgain)
	// These fields are absent while they are zero, so the rows of older cluster versions stay as they were.
	if r.Expiries != (Expiries{}) || c.decoding && len(c.b) > 0 {
		c.ints(&r.Expiries.Markers, &r.Expiries.Bytes, &r.Expiries.Keys)
	}
}

// Adopting reports whether the rule has yet to count and index keys that are older than itself.
// Reads are correct meanwhile, but those in revision order cost more.
func (r *Rule) Adopting() bool { return r.adopting }

// Through returns the rule for reading a view of the given revision. Within a log entry, the
// rule's row is that from before the entry, so its Last can be too low.
func (r *Rule) Through(revision int64) *Rule {
	through := *r
	through.Last = revision
	return &through
}

func (r *Rule) keys() keyspace.Range { return keyspace.Prefix([]byte(r.Prefix)) }

// tracks reports whether a key's live record is counted and indexed.
func (r *Rule) tracks(key []byte) bool {
	return r.Bucket && (!r.adopting || string(key) < string(r.cursor))
}

// requestPass makes sure that all keys are visited after now. It reports whether that takes a
// further pass after the current one.
func (r *Rule) requestPass() (further bool) {
	further = r.passing && len(r.cursor) > 0
	r.passing, r.again = true, r.again || further
	return further
}

// needsPass reports whether a sweep has keys of the rule to visit. With paused, it may copy nothing.
// Adoption adds rows too, so it then waits, unless the pass may end a hold.
func (r *Rule) needsPass(paused bool) bool {
	if paused {
		return r.passing && (!r.adopting || r.hold != 0)
	}
	return r.passing || r.hold != 0
}

// expiry returns when a version that has a row expires, 0 for never.
func (r *Rule) expiry(v *Version, newest bool) int64 {
	var own int64
	switch {
	case v.Deleted && v.TTL > 0:
		own = later(v.Time, v.TTL)
	case v.Expired && r.ExpiredForMillis > 0:
		own = later(v.Time, r.ExpiredForMillis)
	case newest:
		own = later(v.Time, r.DeletedForMillis)
	}
	if newest {
		return own
	}
	written := v.Time
	if written == 0 { // before cluster version 3
		written = v.Replaced
	}
	return earliest(own, earliest(later(v.Replaced, r.ReplacedForMillis), later(written, r.MaxAgeMillis)))
}

// later adds milliseconds to a time. It returns 0, for never, if either is 0 or the sum is out
// of range.
func later(time, millis int64) int64 {
	const nanos = 1e6
	if time <= 0 || millis <= 0 || millis > (math.MaxInt64-time)/nanos {
		return 0
	}
	return time + millis*nanos
}

// earliest is min, with 0 for never.
func earliest[T int64 | store.TS](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
