// Package lease keeps the timers of leases, and of keys with their own time to
// live. It only knows what is due. Which leases exist is part of the replicated
// state; deadlines are not, and live in the leader's memory.
//
// Every node feeds its Clock from apply, in order, with Set and Cancel. Time
// passes only on a leader:
//
//	c.Lead(term, now)                    // the node begins to serve as leader
//	c.Renew(id, now) ...                 // each step: first the waiting renewals,
//	c.Advance(now)                       // then time,
//	for _, e := range c.Due(n) { ... }   // then propose what is due to the log
//	c.Failed(e)                          // a proposal was refused, or its outcome is unknown
//	c.Follow()                           // the node stops serving as leader
//
// The owner reads now, in nanoseconds of a monotonic clock, after it has taken
// the inputs of the step, and calls Advance in every step. What a step takes in
// is applied, and reaches Set, in a later step. A time to live that starts with
// Set therefore never starts before its request arrived.
//
// What a Clock guarantees:
//
//   - Nothing is due before its full time to live has passed since it was set,
//     last renewed or last restarted, by the clocks of the nodes that led.
//   - Lease time moves by at most StepMaxNanos at once. A process that was
//     stopped therefore takes the renewals that arrived in the meantime before
//     anything expires. A pause makes times to live longer, never shorter.
//   - Short leases restart when a node becomes the leader, because a new leader
//     does not know which renewals its predecessor acknowledged. Other timers
//     continue by the recorded time: see elapsed.go.
//   - A lease named by Keep restarts whenever it runs out, and gets its full
//     time after Release.
//   - A timer that Due has returned cannot be renewed until apply decides, by
//     Cancel or by Set. This also holds after Failed, and if the leadership
//     falls silent and resumes within one term, because the proposal may still
//     be in the log. A leader of a later term has applied, or will never apply,
//     what was proposed before.
//
// What it leaves to its owner:
//
//   - Acknowledge a renewal only after a quorum round that began after Renew,
//     and only if the node still leads in the same term when the round ends.
//     Only then was the round its own, and no other node became the leader
//     before Renew. A round that was passed on to a new leader says nothing
//     about the renewal.
//   - When the index of the round is applied, let the state decide. Do not
//     acknowledge a lease that the state does not have any more. Report
//     ErrNotFound only if the state does not have the lease either, because
//     apply may be ahead of Set and Cancel.
//   - Let an expiry take effect by a log entry that names the generation, so
//     that it does nothing if the lease or key has been replaced by then.
//   - Call Set and Cancel for everything applied before calling Lead.
//
// Renew, Set, Cancel and each Expiry cost O(log n), and Lead and Follow O(n).
// A lease takes about 140 bytes of memory, a key about 150 and its own length.
package lease
