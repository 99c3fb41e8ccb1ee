// Package fanout is the deterministic core of the watch fan-out. It decides
// which messages each node gets, and in which order. It does
// no I/O and takes the time as an argument; services/watch and the simulator
// perform its effects.
//
// # How events reach a node
//
// Each fan-out process, also called a replica, reads the committed events from the nodes' feed into a [Log]. An immutable
// [Snapshot] of the Log answers the clients' requests for history. Replicas do not know of each other.
//
// On each node, a [Receiver] holds the node's position: the point in the history up to which the node's subscribers have every
// event. The Receiver polls all replicas. Each replica answers with an offer, and the Receiver chooses the nearest replica that
// is up to date. While the node has subscribers, the chosen replica runs a [Stream] for it, which turns the events after the
// node's position into batches of NATS messages.
//
// The Receiver accepts a batch only if the batch begins exactly at the node's position. Otherwise it opens a new stream from that
// position. So a lost, late or repeated batch cannot make a subscriber miss an event. See
// docs/internals/decisions/0049-each-node-has-a-position.md.
//
// # Terms
//
//   - A position is a revision and the index of an event within that revision. End(r) is the position after all events of
//     revision r.
//   - The window holds the most recent events in memory. Older events are requested from the nodes.
//   - A beat is a stream's heartbeat. It consists of tail messages, followed by one progress message.
//   - A tail message gives the position of the last event under one prefix or key.
//   - A tag is the 64-bit hash that identifies a prefix or a key in the table of last positions (prefixes.go).
//   - The publisher is the replica whose Stream produces a node's messages.
//
// # What watchers can rely on
//
// Let P be a key, or a prefix of whole segments. A watcher of P holds a position L: it has every event under P up to L. Each
// event has a Kv-Since header, which gives the position S of the previous event under P. When an event arrives at position p:
//
//   - p <= L: it is a duplicate.
//   - S <= L: nothing is missing between L and p, and p becomes L.
//   - S > L: there may be a gap. The watcher asks for the history since L.
//
// S, the position in Kv-Since, is exact if the publisher knows the previous event. After a start, and for prefixes that have not
// changed for a long time, the publisher does not know that event, and sends an upper bound instead. S is never earlier than the
// previous event.
//
// # Atomicity
//
// A "+" after S in Kv-Since means that the same revision has more events under P. The publisher holds a revision back until it
// has all of the revision's events, so the sign is exact, up to a limit (MaxQueueEvents, MaxQueueBytes). It publishes a larger
// revision in parts, and marks every prefix with "+" until it knows the revision's end. A missing "+" would break atomicity, so
// it is never left out by mistake; a superfluous "+" only causes a delay.
//
// The events of revision r that a watcher of P has collected are complete as soon as one of these arrives without a gap:
//
//   - an event of r without "+"
//   - an event of a later revision with S <= L
//   - a history page that reaches End(r) or beyond
//   - a confirmation that moves L to End(r) or beyond, see below
//
// # Lost tails and progress
//
// At each beat, the publisher sends a tail message with the last position of every prefix and key that has changed since the
// previous beat. It then sends one progress message, which says that everything up to the position Kv-Through, including the
// tails, was published earlier on this connection. Kv-Sequence numbers the progress messages.
//
// After a gap in the sequence numbers, a watcher asks for history. The publisher skips a number on purpose when it had to leave
// out tails, and the numbers jump with each new stream.
//
// Progress messages without a gap do not prove that the watcher's other subscriptions are in effect. So a watcher that receives
// no events advances L only when Snapshot.Confirm says that its range has not changed.
package fanout
