// Package member is the core loop of a storage node. It connects the replica,
// the log, the state machine and the leases, and decides in which order things
// happen. It does no I/O, starts no goroutine, takes no lock and reads no
// clock. The storage node drives it with goroutines, disks and sockets, the
// simulator with virtual ones, so both run the same code.
//
// A client's request that needs a leader waits for one during an election, or is passed
// on to it once.
//
// Each part is owned by one goroutine, or by a simulator:
//
//	Member      the replica and the time of leases
//	Write       the Raft log: one durable write at a time
//	Apply       the state machine
//	Waiting     reads that wait for the state
//	Checkpoint  making the state durable, and discarding what that replaces
//
// What it guarantees, if its owner does what the documentation of each part
// asks:
//
//   - Anything that depends on a log write is sent, or reported to the replica,
//     only after the write is durable. Later writes never overtake earlier
//     ones.
//   - The lease clock learns of a timer before the replica learns that its
//     entry is applied, so a serving leader knows all timers. Requests,
//     including renewals, are handled before anything is found to have expired.
//   - A client gets its answer after the entry behind it has been applied.
//   - A checkpoint is recorded after the state up to it is durable, and nothing
//     that it makes obsolete is deleted before that record is durable.
//   - A received snapshot is installed when raft asks for it, and discarded
//     otherwise.
//
// The owner performs the effects, handles requests and their answers, and stops
// at the first disk error.
package member
