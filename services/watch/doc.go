// Package watch implements the watch fan-out service. It follows committed
// revisions, publishes every event once on the client bus, where NATS delivers
// it to all subscribers, and answers kv.history and kv.sync. Package
// core/fanout has the rules; this package performs their effects.
//
// # Replicas
//
// You can run any number of replicas. The Raft leader grants one of them the
// right to publish, half a second at a time, or longer if renewals are slow.
// The others are on standby: they
// follow a tenth of a second behind, and publish nothing as long as they hear
// the holder's progress. Only the holder answers requests, on the connection
// that it publishes on. Whatever an answer refers to was therefore published
// before it.
//
// # Rest
//
// While nobody watches, all replicas rest: none of them has the grant, follows
// the store or publishes. Each waits for a watcher, a request, or the leader's
// word that an event has a subscriber. Then the replicas start anew, in a new
// epoch, which makes every watcher ask for history. So nothing that happened in
// the meantime can be missed. A replica does not rest while it has no routes, or
// soon after they have changed, because it learns of watchers through them.
//
// A plain subscriber gets everything from the first event on that was committed
// after it had subscribed. That event comes a few milliseconds later than
// usual. A request waits until a replica has the grant and has caught up with
// the store as it was when the request arrived, which takes two questions to
// the leader. If the leader is new, a grant of its predecessor may still be
// valid, and the request waits for up to half a second.
//
// # Routes
//
// A replica is started with the route addresses of some nodes. While it runs, it learns
// from them where the other members of the cluster are, and has routes to these as well.
//
// # Users
//
// NATS delivers events only to users who may subscribe to them. Whether somebody may read
// what he asks for, the service asks a node: see permits.
//
// # What it guarantees
//
// One goroutine owns a replica's state. Others answer requests from an
// immutable snapshot, which is replaced after each published batch.
//
// The service gives the guarantees of package core/fanout as long as the
// monotonic clock advances: a process that was stopped checks the clock before
// it publishes the next batch. It stores nothing on disk: the nodes remember for
// ten minutes how far it has published, and a replica that starts alone resumes
// there. A plain subscriber can see duplicates after a takeover or a crash, and
// misses what happened during a longer time without a replica. A watcher that
// follows the position rules does not.
package watch
