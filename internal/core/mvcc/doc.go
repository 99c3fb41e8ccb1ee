// Package mvcc implements the replicated state machine: a multi-version
// key-value store with etcd's semantics, fed by committed log entries. It reads
// and writes through a store.State, does no other I/O, reads no clock and
// starts no goroutine.
//
// # Layers
//
// The state machine has three layers, and each imports only those below it:
//
//   - This package applies commands, and answers reads of a Published state.
//   - Package pending holds the changes of a batch until the store has them.
//   - Package stored has the formats of the rows, and reads them at a revision.
//
// Package query evaluates ranges, comparisons and transactions, package dedup remembers replies, and package lockqueue orders the
// contenders of locks.
//
// # One put
//
// Log entry 1 has one command, which puts the key "a" with the value "1" into an empty store:
//
//  1. Machine.Apply opens a view of the store and begins a batch.
//  2. batch.command checks the command, looks for a remembered reply, and checks the sender's permissions.
//  3. batch.putOwned reads the previous record of "a", finds none, and gives the new one to the pending.Batch.
//  4. batch.commit shows the change to the features, gives it revision 2, and lists its event. Had the command failed,
//     batch.rollback would have removed the change instead.
//  5. batch.end adds the rows that each entry writes once.
//  6. Machine.write gives all rows to the store, and then publishes the new state.
//
// These are the rows, as Example_rows prints them. 1024 is the timestamp of the command, and 2047 that of the end of
// its entry:
//
//	'k' "a"               at 1024   the key's record, with its value
//	'r' revision 2 | 0    at 1024   the change record, from which watches get their events
//	'm'                   at 2047   the applied index, the revision and the digest
//	'n' ""                at 1024   the number of keys in the first segment
//
// # What it guarantees
//
//   - It is deterministic. The same entries give the same state, results and
//     digest, however they are divided among calls of Apply, and wherever the
//     machine was reopened in between.
//   - Revisions are atomic. What Apply wrote becomes visible when the next
//     Published is stored, after State.Write has returned.
//   - A command that fails changes nothing but the window of remembered message
//     ids.
//   - The count of a range is exact for its revision, without visiting each
//     key; type stored.Segment explains how.
//   - A range with many old versions or deleted keys is scanned once, and then
//     read without visiting them; package livekeys explains how.
//   - Whatever is read has passed a checksum. Otherwise the error wraps
//     store.ErrCorrupt.
//
// # What it does not
//
// State is not durable when Apply returns: the caller decides when to sync it,
// and where replay starts (package store). The caller also provides
// linearizability: a Published answers as of its own index, however old that
// is.
//
// # Leases and times to live
//
// Leases, the keys attached to them and the time to live of single keys are
// part of the state. Deadlines are not: Apply reports which timers started,
// restarted or ended, and the proposer has to know when a time to live has
// passed. It then proposes a command.Expire, which names the generation that it
// means. An expiry that comes late therefore does nothing to what was granted
// or put since. So that timers outlast a leader, the state has the elapsed time of package lease.
//
// # Features
//
// This package has keys, revisions, transactions, leases, users and the roster. Retention rules,
// buckets and quotas are features, each in an internal package; package feature has the contract, and features.go
// the list. The code that applies commands knows features only by the roles in that contract. The files
// feature*.go, quota.go, space*.go, rangeat.go and versions.go connect them to it and to Published, and
// limits.go has their limits. In loadkeys.go, a restore passes a setting to the retention feature.
// Package backuppages writes and checks backups.
//
// Retention rules keep earlier versions in rows of their own, which compaction does not
// touch; package retention explains how. Work that does not fit into one command is left to
// command.Sweep, which the leader proposes when Published.NextSweep returns one.
//
// A purge also hides its values in the history: see purges.go and hidden.go.
//
// # Goroutines
//
// Open, Apply, ApplyBatch and Trim must be called by one goroutine. Published, and what it
// returns, can be used by any.
//
// # Deviations from etcd
//
// All other behaviour is compared with etcd's own code (tools/bench,
// TestSemanticsAreEtcds).
//
//   - A transaction that may both put and delete a key deletes at most
//     api.MaxDeleteKeys keys of ranges: see query.MayRewrite.
//   - A sort by something other than the key covers the whole range, even if no
//     order is given. etcd applies the limit first in that case, which answers
//     a question that nobody asks.
//   - Ranges with keys only still return the lease, as etcd did before 3.7.
package mvcc
