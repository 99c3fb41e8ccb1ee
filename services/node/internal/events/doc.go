// Package events serves a node's committed events to long polls, and keeps the history that their callers still need.
//
// # Long polls
//
// A [Feed] answers the long polls. Fan-outs, gateways, the KeyValue API and clients all follow the store
// that way.
//
// A poll asks for the events after a position. The caller keeps that position, so the node needs no subscription state, and any
// node can answer the next poll. The rules are in internal/core/recent; this package adds the waiting and the limits.
//
// The applier adds the events of each apply to [Recent], a bounded buffer under a mutex, and wakes the waiting polls.
// [Feed.Serve] runs each poll in a goroutine of its own, which
//
//  1. checks the sender's permission,
//  2. waits until Recent has matching events, the poll's time is up, or users or roles change,
//  3. checks the permission again, in the newest state, and
//  4. answers from Recent, or from the store if the events are older than Recent's.
//
// Each [PollClass] of caller has separate limits, so that clients cannot crowd out fan-outs and gateways.
//
// A follower is a fan-out, a gateway or a backup that names itself in its polls. The nodes record its position and keep the
// history that it still needs across a compaction (feed_followers.go, and docs/internals/decisions/0019-compaction-and-watches.md).
// Other clients cannot read compacted events from the store, but their polls skip the compacted history if their range has
// provably not changed in it (feed_stored.go).
//
// # Followers
//
// A node keeps compacted history for the services that have not read it yet: the watch fan-out, etcd
// gateways and continuous backups. These "followers" are unrelated to Raft's. See
// docs/internals/decisions/0019-compaction-and-watches.md.
//
// For every reader that is not a follower, a compaction takes effect at once. Followers knows how far each follower has read, and
// History decides when the node removes what a compaction has made obsolete. Both live in memory, and neither affects the
// replicated state. Their methods take the current time as an argument.
//
// CompactedDeletes summarizes the history that is removed, so that a watch whose range has not changed can still resume.
package events
