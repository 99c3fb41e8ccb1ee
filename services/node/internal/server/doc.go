// Package server answers the requests of a node's clients. It stands between the NATS subscriptions of package routing and
// the Raft node: it decides whether a request may run, has it run, and sends the reply. Read stages.go first.
//
// # The way of a request
//
//  1. A source fills in a request (sources.go). The sources are the bus, a relay, another node's own request, the etcd gateway and
//     the KeyValue API in this process, and a batch, for each of its parts. A request for the leader passes a relay first (relayed.go).
//  2. The request passes one list of stages (stages.go), which queue, authenticate, admit, parse, limit and authorize it. Only
//     requests for the status and the polls of fan-outs take a shorter way.
//  3. The handler of its operation (operations.go) proposes a command (writes.go), reads the state (reads.go), or runs on the
//     leader's consensus goroutine (leader.go).
//  4. The first answer releases what the request holds, is recorded in the metrics and logs, and goes to the request's
//     destination (request.go, destination.go).
//
// # Invariants
//
//   - Every request is answered exactly once, and every wait has a deadline.
//   - No stage or handler blocks. A request that must wait leaves a function behind, and continues on another goroutine.
//   - Once they are parsed, a sender's puts, deletes and transactions are proposed in their order. A write that has to wait
//     keeps its place (request.keepPlace), and the later ones wait behind it. An urgent write, such as the release of a lock, may
//     overtake them. A write is proposed only in the Raft term for which it was sent.
//   - A request is authorized before it reads any data. A read is authorized again in the state that answers it, and a client's
//     command when it is applied (authorize.go). Other requests, such as membership changes, are authorized before they start.
//   - A request is not refused merely because this node has yet to apply a new user or permission: the node first catches up
//     (request.catchUp). The exception is a serializable read, whose client accepts an older state.
//
// # Who owns which state
//
// A request belongs to the goroutine that is currently handling it. The Server has little state of its own. Package limits has
// the senders' shares of resources and the order of their writes. Package events has the long polls. The requests that wait for
// locks are in locks.go, and the backups in progress in backup_progress.go. As the Raft node's observer, the Server passes applied
// entries and changes of the node's role to the packages that need them (observer.go).
//
// Decisions 42 (overload) and 47 (stamps) in docs/internals/decisions explain the limits and the refusal of late copies.
package server
