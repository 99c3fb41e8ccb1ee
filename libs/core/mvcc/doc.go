// Package mvcc implements the replicated state machine: a multi-version
// key-value store with etcd's semantics, fed by committed log entries. It reads
// and writes through a store.State, does no other I/O, reads no clock and
// starts no goroutine.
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
//     key; type segment explains how.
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
// the list. Package journal records commands for continuous backups, package save writes backups, and
// package restore checks them.
//
// Retention rules keep earlier versions in rows of their own, which compaction does not
// touch; package retained explains how. Work that does not fit into one command is left to
// command.Sweep, which the leader proposes when Published.NextSweep returns one.
//
// # Goroutines
//
// Open, Apply and Trim must be called by one goroutine. Published, and what it
// returns, can be used by any.
//
// # Deviations from etcd
//
// All other behaviour is compared with etcd's own code (tools/bench,
// TestSemanticsAreEtcds).
//
//   - A transaction that may both put and delete a key deletes at most
//     api.MaxDeleteKeys keys of ranges: see rewrite.go.
//   - A sort by something other than the key covers the whole range, even if no
//     order is given. etcd applies the limit first in that case, which answers
//     a question that nobody asks.
//   - Ranges with keys only still return the lease, as etcd did before 3.7.
package mvcc
