// Package consumer runs the JetStream consumers behind watches, key listings and histories.
//
// All consumers, durable ones too, exist only in this node's memory. A consumer holds no values while it waits for its client. It
// has only a position, and reads the entries after that position when the client asks for them.
//
// # Terms
//
//   - An entry is a put or a delete of a key in a bucket. Its position is its revision, and its place
//     in that revision: 7.0, 7.1, 8.0. Clients see only the revision, as the stream sequence.
//   - Entries are tied if they have the same position. That happens only to keys that were restored
//     from a backup without their places.
//   - A push consumer sends to one inbox while that has a subscriber (push.go). A pull consumer sends
//     in answer to requests, the pulls (pull.go).
//   - An ordered consumer is a push consumer whose client checks the count in each message, and
//     replaces the consumer after a gap. A watch is one. The server uses that to reset a watch.
//   - An acknowledged consumer sends an entry again until its client acknowledges it (unacked.go, ack.go).
//   - The window (window.go) has the newest entries in memory, until all consumers have read them.
//     A replay reads entries from the store instead, page by page (replay.go).
//
// # The life of a watch
//
// A bucket has the keys a (revision 3) and b (revision 5), and the store is at revision 6.
//
//  1. Set.Create checks the settings, the permissions and the limits, and starts the consumer's
//     goroutine (create.go).
//  2. The goroutine subscribes to the window, which from then on keeps the bucket's new entries for it.
//  3. It reads the first page from the store, as of revision 6, and answers the request: two entries
//     are pending (consumer.start).
//  4. It sends a and b. The replay is complete, so the consumer's position moves to the end of
//     revision 6 (consumer.endReplay).
//  5. Revision 7 puts c. The window wakes the goroutine, which sends c from there (consumer.deliver).
//  6. The client stops reading, and the window drops the entries after revision 7 before they are sent.
//     When the client is back, another replay reads those that the bucket still has.
//  7. The client unsubscribes, and the consumer ends (Set.Interest).
//
// # Concurrency
//
// Only a consumer's goroutine sends entries. Requests of clients arrive on other goroutines, change the
// consumer under its mutex, and wake the goroutine. Set.mu is locked before consumer.mu, and neither is
// held during a read of the store.
package consumer
