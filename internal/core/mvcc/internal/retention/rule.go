package retention

import (
	"math"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Policy says which versions a retention rule keeps. An age limit of 0 means no limit. No age limit applies to the current value
// of an existing key.
type Policy struct {
	// Versions is the greatest number of versions of one key, including its current value or its delete marker.
	Versions int64
	// ReplacedForMillis limits the time since a version was replaced, and MaxAgeMillis the time since it was written.
	// They apply to all but the newest version of a key.
	ReplacedForMillis, MaxAgeMillis int64
	// DeletedForMillis is the time after a key's deletion at which all its versions are removed.
	DeletedForMillis int64
	// ExpiredForMillis, if it is not 0, replaces DeletedForMillis for a key that has expired.
	ExpiredForMillis int64
}

// Moment is a revision with its time in Unix nanoseconds.
type Moment struct{ Revision, Time int64 }

// Counts are sums over all keys of a retention rule. Only a bucket's rule counts live records, the current values of keys. While
// that rule is Adopting, it counts only the live records that its first pass over the keys has reached.
type Counts struct {
	Versions  int64 // the number of rows, markers included, and of counted live records
	Bytes     int64 // the size of the keys and values of those versions
	Keys      int64 // the number of counted live records
	LiveBytes int64 // the part of Bytes that is due to live records
	Deleted   int64 // the number of keys whose newest version is a marker

	// Expiries is the share of the markers of expired keys in the other counts, so that a bucket can hide those markers. It is
	// zero for a rule without a bucket, and lacks the markers that were written before cluster version 7.
	Expiries Expiries
}

// Expiries counts markers of expired keys.
type Expiries struct {
	Markers int64 // their part of Counts.Versions
	Bytes   int64 // their part of Counts.Bytes
	Keys    int64 // their part of Counts.Deleted
}

// Rule is a retention rule with its state. Only a Writer changes a rule, and it changes its own copy, so readers can treat a Rule
// as immutable.
type Rule struct {
	Prefix string
	// Bucket says that the rule keeps a bucket's history. Such a rule has a revision index, and can share its prefix
	// with an administrator's rule.
	Bucket bool
	Policy
	Counts
	// Since is when the rule was created. The rule knows nothing of versions that had been replaced by then.
	Since Moment
	// Forgotten is the newest deletion of a key whose versions have all been removed since. Before that moment, a key may have
	// existed of which the rule has no trace.
	Forgotten Moment
	// Last is the newest revision that the rule has recorded for any key. None of its rows or index entries has a later revision.
	Last int64
	// Purging says that the rule hides the keys that a purge has yet to delete: see hidden.go.
	Purging bool

	// id is in the state keys of the rule's rows. It is at least 1, and is never used for another rule.
	id uint64
	// dirty says that the rule's row is out of date. It is not stored, and is false between log entries.
	dirty bool
	// removed says that the rule is out of use, and only waits for its rows to be deleted. Writer.deleteRows describes what the
	// fields passing and cursor then mean.
	removed bool

	// due is a lower bound for the times in the expiry queue. It is 0 only if the queue is empty.
	due int64
	// queued is the number of entries in the expiry queue.
	queued int64
	// deletedRows is about how many rows the rule has ever deleted. See Writer.churned.
	deletedRows int64

	// passing says that a background pass over the rule's keys is under way, which Sweep commands advance. The pass has visited
	// the keys before cursor.
	passing bool
	cursor  []byte
	// passAgain says that another pass over the rule's keys must follow the current one. Invariant: passAgain implies passing.
	passAgain bool
	// adopting says that the live records from cursor on are neither counted nor indexed yet. It is set only during
	// the first pass of a bucket's rule.
	adopting bool
	// tracksNew says that live records written after Since are counted and indexed at once, without waiting for the rule's first
	// pass to reach them.
	tracksNew bool

	// hold is the timestamp from which on the store must keep its history, because the rule has yet to copy values from it. It is
	// a lower bound for Version.valueAt of all those versions, and is 0 only if there are none.
	hold store.TS
	// nextHold is what the field hold becomes when the current pass ends. It covers the uncopied values that the pass may have
	// missed or has skipped, and is 0 if there are none.
	nextHold store.TS
}

// fields encodes or decodes the rule's row.
func (r *Rule) fields(c *codec) {
	c.text(&r.Prefix)
	c.flags(&r.Bucket, &r.removed, &r.passing, &r.passAgain, &r.adopting, &r.Purging, &r.tracksNew)
	c.ints(&r.Policy.Versions, &r.ReplacedForMillis, &r.MaxAgeMillis, &r.DeletedForMillis, &r.ExpiredForMillis,
		&r.Counts.Versions, &r.Bytes, &r.Keys, &r.LiveBytes, &r.Deleted,
		&r.Since.Revision, &r.Since.Time, &r.Forgotten.Revision, &r.Forgotten.Time, &r.Last, &r.due, &r.queued, &r.deletedRows)
	c.bytes(&r.cursor)
	c.ts(&r.hold)
	c.ts(&r.nextHold)
	// These fields are absent while they are zero, so the rows of older cluster versions stay as they were.
	if r.Expiries != (Expiries{}) || (c.decoding && len(c.b) > 0) {
		c.ints(&r.Expiries.Markers, &r.Expiries.Bytes, &r.Expiries.Keys)
	}
}

// Adopting reports whether a bucket's rule has yet to count and index keys that existed before the rule. Reads are correct
// meanwhile, but reads in revision order cost more.
func (r *Rule) Adopting() bool { return r.adopting }

// Through returns a copy of the rule whose Last is the given revision, for reading a view of that revision. The stored Last can
// be too low for a view from within a log entry, because the rule's row is usually written only at the end of the entry.
func (r *Rule) Through(revision int64) *Rule {
	through := *r
	through.Last = revision
	return &through
}

// keys returns the range of the keys that the rule covers.
func (r *Rule) keys() keyspace.Range { return keyspace.Prefix([]byte(r.Prefix)) }

// adopted reports whether the rule belongs to a bucket, and its first pass, which counts and indexes the existing keys, has
// already visited the key.
func (r *Rule) adopted(key []byte) bool {
	return r.Bucket && (!r.adopting || string(key) < string(r.cursor))
}

// adoptable reports whether the rule's first pass over its keys must count and index a live record when it reaches that record.
func (r *Rule) adoptable(v *Version) bool { return !r.Hides(v) && !r.tracksAtOnce(v.Mod) }

func (r *Rule) tracksAtOnce(revision int64) bool { return r.tracksNew && revision > r.Since.Revision }

// tracks reports whether a live record is included in the rule's counts and revision index.
func (r *Rule) tracks(v *Version) bool {
	return r.tracksAtOnce(v.Mod) || (r.adopted(v.Key) && !r.Hides(v))
}

// requestPass makes sure that a background pass will visit every key of the rule after this call. If the current pass has already
// visited some keys, another pass must follow it, and requestPass returns true.
func (r *Rule) requestPass() (another bool) {
	another = r.passing && len(r.cursor) > 0
	r.passing = true
	r.passAgain = r.passAgain || another
	return another
}

// needsPass reports whether a sweep has keys of the rule to visit. paused says that the sweep may copy no values, because space
// is low. The first pass of a bucket's rule adds index rows, so it then waits too, unless it may release history that the rule
// holds (see Rule.hold).
func (r *Rule) needsPass(paused bool) bool {
	if paused {
		return r.passing && (!r.adopting || r.hold != 0)
	}
	return r.passing || r.hold != 0
}

// expiry returns the time at which a retained version expires, or 0 for never. newest says that the version is a delete marker
// and the key's newest version; all versions of the key then expire with it.
//
// For example, a put was written at 10 s and replaced at 50 s. With a MaxAgeMillis of 60 s and a ReplacedForMillis of
// 30 s, the limits are 70 s and 80 s, so it expires at 70 s.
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

// earliest returns the lesser of two times or timestamps, where 0 stands for never.
func earliest[T int64 | store.TS](a, b T) T {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}
