// Package fanout is the deterministic core of the watch fan-out. It decides
// which messages each node gets, and in which order. It does
// no I/O and takes the time as an argument; services/watch and the simulator
// perform its effects.
//
// A replica reads the committed events into a Log, whose snapshots answer
// requests for history. For each node that asks, a Stream turns them into
// batches of messages. The node's Receiver chooses
// a replica, and accepts only the batches that continue its position.
//
// # What watchers can rely on
//
// A watcher of P, a key or a prefix of whole segments, holds a position L: it
// has every event under P up to L. When an event under P arrives at position p,
// with S from Kv-Since for P:
//
//   - p <= L: it is a duplicate.
//   - S <= L: nothing is missing between L and p, and p becomes L.
//   - S > L: there may be a gap. The watcher asks for the history since L.
//
// S is exact, or a later bound if the publisher cannot know, which is the case
// after a start and for prefixes that have not changed for long. It is never
// too early.
//
// # Atomicity
//
// "S+" means that the same revision has more events under P. The publisher
// holds a revision back until it has all of it, so the sign is exact, up to a
// limit (MaxQueueEvents, MaxQueueBytes). It publishes a larger revision in
// parts, and marks every prefix with "+" until it knows the end. A missing "+"
// would break atomicity, so it is never left out by mistake; a superfluous one
// only causes a delay. The events of revision r that a watcher of P has
// collected are complete as soon as one of these arrives without a gap:
//
//   - an event of r without "+"
//   - an event of a later revision with S <= L
//   - a history page that reaches End(r) or beyond
//   - a confirmation that moves L to End(r) or beyond, see below
//
// # Lost tails and progress
//
// At each beat, the publisher sends the last position of every prefix and key
// that has changed since the previous beat, and then one progress message:
// everything up to Kv-Through was published on this connection before it, tails
// included. Kv-Sequence numbers the progress messages of an epoch. History
// answers carry the epoch and the last sequence number that was sent before
// them.
//
// After a gap in the numbers, or in a new epoch, a watcher asks for history. The
// publisher skips a number when it had to leave out tails or events.
//
// Unbroken progress does not prove that the watcher's other subscriptions are in
// effect. A quiet watcher moves L only when Snapshot.Confirm says that its range
// has not changed.
//
// Package libs/core/fanout has aliases of the released types, so a new exported
// method of one of those becomes public.
package fanout
