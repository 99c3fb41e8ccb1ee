// Package client is the Go client for Kvorum.
//
//	c, err := client.Connect(ctx, "nats://127.0.0.1:4222,nats://127.0.0.1:4223")
//	put, err := c.Put(ctx, "/db/primary", []byte("10.0.0.6"))
//	kv, err := c.Get(ctx, "/db/primary")
//
// Install it with
//
//	go get github.com/kvorum/kvorum/libs/client@latest
//
// or with @ and a commit. If the repository has another URL, tell git and Go
// first:
//
//	git config --global url.https://git.example.org/kvorum.insteadOf https://github.com/kvorum/kvorum
//	go env -w GOPRIVATE=github.com/kvorum/kvorum
//
// The addresses of some nodes are enough. While the program runs, it learns of other
// members of the cluster, so it goes on when those nodes are replaced: see Connect.
//
// Keys are strings and values are byte slices. Both can hold any bytes, and
// keys are compared bytewise. Pass keys as they are ("/db/primary"), not as
// NATS subjects.
//
// # Guarantees
//
// Reads are linearizable unless you pass Serializable or MinRevision. A write
// that returned without an error is on the disks of a quorum.
//
// Every write carries an id, and the client repeats it under that id after
// every temporary error, until the context ends, or for DefaultTimeout if the context has
// no deadline. It takes effect once or not at all. The outcome is unknown only
// if an attempt stays unanswered; the error is then ErrTimeout. Repeats stop 12 s after
// such an attempt, because the cluster may forget its id. Any other error means that
// nothing was changed.
//
// Errors are of type *api.Error. Use errors.Is and the Err variables to tell
// them apart. If the context ended, they match its error too.
//
// Watch delivers every change of a range once, in order and one revision at a
// time, despite reconnects, lost messages, failovers and slow readers. Only the
// compaction of changes that it still has to deliver ends it. See Watcher.
//
// A View is a local copy of a span that follows the store, always at one whole
// revision, and recovers by itself from compactions and restores. With CacheFile and
// AllowOffline, a program can start with its last keys during an outage.
//
// A Session is a lease that renews itself and reports when it is lost. A Mutex
// or an Election belongs to a Session. To make writes under them safe against
// any delay, use transactions that compare Held. RunWhileLeader does all of
// this for a process of which one instance should be active.
//
// In a cluster with users, log in as one: see Connect. ErrPermissionDenied tells what the user
// may not do, and also ends a Watcher whose span he may not read, or no longer. A span with
// parts that he may not read around it, such as an Interval of which he may read no more,
// has no subject for him: its Watcher asks for the history instead, four times a second while
// something is written anywhere. ChangeUsers changes users and roles.
//
// A Client is safe for concurrent use. It does not cache.
package client
