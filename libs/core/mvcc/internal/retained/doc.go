// Package retained keeps earlier versions of keys beyond compaction, as retention rules
// specify. It is a part of the state machine: a Writer is deterministic, however the commands
// are batched.
//
// # Lists
//
// Every rule has its own rows, so rules never affect each other. For each key under its prefix,
// a rule has a list of versions: the newest part of the key's history, without gaps. The last
// element is the key's live record, which is not copied, or the marker of its deletion. A
// version gets a row when it is replaced, and rows are removed from the old end only.
//
// The rows of a list are numbered, and a head row has the range of numbers. A write therefore
// needs only point lookups, however many rows were deleted before it. A large delete scans the
// heads of its range instead.
//
// # Bounded work
//
// A write adds at most two rows to a list and removes a bounded number. All other work is done
// by Sweep, in steps of bounded size:
//
//   - expiring versions, in the order of a queue that has at most one entry per key;
//   - a pass over the keys of a rule that is new or has changed;
//   - deleting the rows of a removed rule, which no read sees any more;
//   - copying values that a large delete has left in the store's own history. Until then,
//     Rules.Hold keeps the store from discarding them.
//
// # Low space
//
// A Sweep can announce that space is low. From then on, writes copy only small values, and sweeps
// only as much as they are told. A pass that may copy nothing skips those values, so that it still
// trims all lists. Its rule keeps a hold until a later pass has copied them or finds them removed.
package retained
