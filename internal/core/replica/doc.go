// Package replica is one node's part in consensus: raft's RawNode behind a step
// function. It does no I/O, starts no goroutine, takes no lock and reads no
// clock. Inputs are method calls, outputs are collected in Effects, and time is
// an argument, in nanoseconds of a monotonic clock.
//
// One goroutine, or a simulator, owns a Replica and runs this loop:
//
//	r.Advance(now); r.Receive(...); r.Propose(...); r.Read(...)   // inputs, in any number
//	e := r.Effects()                                              // then perform e
//
// The package adds what every user of raft needs, and what has to be simulated
// together with it:
//
//   - pipelining entries, and batching commands under load
//   - finding the proposals behind an applied entry
//   - linearizable reads that share a quorum round
//   - noticing a dead leader at once
//   - giving up a leadership that a quorum does not confirm any more
//   - handing over to a healthier or preferred follower
//   - snapshots that travel apart from the messages
//   - how far the log may be truncated
//
// What it guarantees:
//
//   - A proposal is reported as refused only if it was never given to raft.
//   - A read is released with an index only after a quorum round that began
//     after the read arrived, and on a leader only after it has applied an
//     entry of its own term.
//   - A change of the members takes effect, here and elsewhere, only once it is on the
//     leader's disk that it is committed.
//   - Role.Serving is true only on a leader that has applied an entry of its
//     own term, and has heard from a quorum within Tuning.QuorumSilence and a round trip.
//
// Its owner provides storage, apply and the network, and answers the clients.
package replica
