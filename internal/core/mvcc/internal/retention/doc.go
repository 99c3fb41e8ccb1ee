// Package retention keeps earlier versions of keys beyond compaction, as retention rules specify. The files feature*.go make that a
// feature of the state machine (see package feature): the commands, their part of a backup, and reads of compacted history.
//
// The other files store the versions. A Writer is deterministic, however the commands are batched. A Reader answers questions about the
// versions.
//
// A rule covers the keys with a prefix. An administrator sets a rule directly, and each bucket of the KeyValue API
// has one for its history. Every rule has its own rows, so rules never affect each other.
//
// # Lists
//
// For each key that it covers, a rule has a list of versions. The list is the newest part of the key's history,
// without gaps. If the key exists, the last element is its live record, which belongs to the state machine and is not
// copied. If the key has been deleted, the last element is a marker. A put gets a row in the rule when a later change
// replaces it, and a marker gets one at once. Rows are removed from the old end only.
//
// The rows of a list have consecutive numbers, and the list's head is a row with the range of these numbers. For
// example, with a rule that keeps 3 versions:
//
//	revision  change     head     rows                                  live record
//	2         put "v1"   none                                           v1
//	3         put "v2"   [0, 1)   0: v1                                 v2
//	4         put "v3"   [0, 2)   0: v1, 1: v2                          v3
//	5         delete     [1, 4)   1: v2, 2: v3, 3: marker               none
//	6         put "v4"   [2, 4)   2: v3, 3: marker                      v4
//
// Because the head has the numbers of a list's rows, a write needs only point lookups, however many rows were deleted before it.
// A large delete scans the heads of its range instead.
//
// A bucket's rule also has a revision index, with an entry for each row and each live record, so that its versions
// can be read in the order of revisions. layout.go has the keys of all rows.
//
// # Bounded work
//
// A write adds at most two rows to a list and removes a bounded number. All other work is done by Sweep, which the
// leader proposes as a command, in steps of bounded size:
//
//   - It expires versions, in the order of a queue that has at most one entry per key.
//   - It makes a pass over the keys of a rule that is new or has changed. The pass trims their lists. For a new
//     bucket, it also adopts the keys that exist already: it counts and indexes their live records.
//   - It deletes the rows of a removed rule, which no read sees any more.
//   - It copies the values that writes have left uncopied.
//
// # Uncopied values and holds
//
// A log entry may copy only a bounded amount of values, but one delete can replace gigabytes. Beyond the bound, a version's row
// gets no value. Instead, the row has the timestamp at which the store's own history still has the value. The rule then has a
// hold: Rules.Hold keeps the store from discarding that history, even after a compaction. A later pass over the rule's keys
// copies the values, and the hold ends when that pass ends.
//
// # Low space
//
// A Sweep command can announce that disk space is low. From then on, writes copy only small values, and each sweep copies only as
// much as its command allows. If a sweep may copy nothing, its pass skips the uncopied values, so that it can still trim all
// lists. The rule keeps its hold until a later pass has copied the skipped values or finds them removed.
package retention
