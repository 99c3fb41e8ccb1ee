// Package hub serves any number of watches from one feed of the store's events.
//
// A watch is live or late. Live watches are in an index. Each page of the feed
// is looked up there once, and its events go into the queues of their streams.
// A watch is late if it began in the past, or if its client reads slowly. The
// reader of its own stream then brings it forward, from events that the hub
// remembers or from the store's history, until it can join the live ones.
// Nothing is therefore queued for a client that does not read, and it delays
// nobody. The hub remembers many events only while watches are late or may
// resume, and otherwise little more than their keys.
//
// # What it guarantees
//
// A watch gets every event of its range from its first revision on, once and in
// order, and a revision is never split between two batches. Progress means that
// everything up to a revision was delivered before it, and is reported for live
// watches only. A watch ends only by its client, by the compaction of what
// it needs next, when the store is replaced, or at a revision that is too large
// for one response.
//
// # Concurrency
//
// One goroutine (Run) follows the store while there are streams. The lock of
// the Hub guards the index, the window and the state of all watches. The lock
// of a Stream, taken after it, guards its queue. Watches with the same range
// and options share their batches, which are encoded once.
package hub
