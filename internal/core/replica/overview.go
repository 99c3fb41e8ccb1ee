// # How the package works
//
// The "owner" is the code that drives a Replica: package member, in a node or in the simulator. A "step" is one turn of the
// owner's loop: Advance, any number of inputs, and Effects. All state of a Replica belongs to the owner's goroutine. The owner
// may run log writes and applies on other goroutines, and reports their completion as inputs of a later step.
//
// A write takes this path on the leader:
//
//  1. Propose puts the command into a queue that is fair among senders (line.go). A retry of a command that is already being
//     replicated waits for the result of the first copy instead (repeats.go).
//  2. Effects packs waiting commands into log entries and proposes them to raft (proposals.go). The pacer (pacer.go) decides how long
//     to wait for more commands. The header of each entry has the proposer's id and a sequence number.
//  3. Raft returns the messages for the followers (Effects.Send) and the write to the local log (Effects.Append). The owner
//     performs both at the same time, and calls Appended when the write is durable.
//  4. Committed entries come out in Effects.Apply. By their headers, they are matched with the proposals that wait for them. The
//     owner applies the entries, answers the clients and calls Applied.
//
// A linearizable read uses raft's ReadIndex (reads.go). A "round" or "quorum round" is the exchange of messages that confirms
// that the leader still leads. Waiting reads share a round, but a read never joins a round that began before the read arrived.
// Effects.Reads then releases the reads with an index, and the owner answers them once it has applied that index.
//
// The other files add to raft in four areas. Raft's safety does not depend on any of their timers or measurements.
//
//   - Fewer and smaller messages: notices.go, hedge.go, resends.go.
//   - Followers that lag: catchup.go, logholds.go, snapshot.go, snapshotretry.go.
//   - The choice of a leader: health.go, disk.go, latency.go, reports.go, offers.go, succession.go, handover.go, invitation.go. See
//     docs/internals/decisions/0045-leadership-follows-health.md.
//   - Membership changes: members.go, settling.go.
//
// The data that these additions exchange travels in unused fields of raft's own messages: see piggyback.go.
package replica
