// Package limits keeps each client of a node within its share. [Admission] divides the node's memory among the senders of requests,
// and the [Ledger] enforces the limits that administrators have set for users.
//
// # Admission
//
// Admission decides whether a node accepts a request now, later or not at all, so that no sender can use up the resources
// that others need. A sender is a user or a connection: see fair.Sender. For the design, see
// docs/internals/decisions/0042-overload.md.
//
// A node has one [Admission], whose pools count the bytes of unanswered requests for each sender. Reads, writes, batches, waits for
// locks and reserved operations such as lease renewals have separate pools, so a flood of one kind does not block the others. A
// request that exceeds its sender's share of a pool is refused as overloaded.
//
// Every request takes the same steps, whether it comes from the bus, from another node, from a batch or from a service in this
// process. The cheapest step comes first:
//
//  1. [Ticket.Queue]: a large write waits while too many other large writes are in progress (admission_burst.go).
//  2. [Ticket.Admit], before parsing: the request takes part of its sender's share of a pool.
//  3. [Ticket.AdmitID] and [Ticket.AdmitWait], once the request is authorized: it takes part of its sender's share of the
//     remembered message ids (admission_messageids.go), and of the waiting requests.
//
// A [Ticket] records the resources that a request holds, and [Ticket.Release] gives all of them back. Between the steps above,
// the server checks the user's rate limits and the disk space. Reads and polls are charged for the memory of their replies while
// they run, because the size of a reply is not known in advance.
//
// Waiting must not reorder puts, deletes, transactions and the other ordered operations (wire.Operation.Ordered). When such a
// write is queued or delayed, the later ordered writes from the same connection wait behind it (admission_burst.go and
// admission_order.go). Only the release of a lock may overtake them. Operations that are not ordered never wait behind them.
//
// An Admission is safe for concurrent use, but a Ticket belongs to one goroutine at a time.
//
// # The ledger
//
// The Ledger counts what users and connections cost, and enforces the limits of users on this
// node. The state machine enforces the limit of leases, and each etcd gateway enforces the limits of
// its own connections and watches.
//
// A principal is the identity with which a request arrives: the id of a user, one of Kvorum's services,
// or the empty string while authentication is disabled. The Ledger has an account for each principal.
//
// Ledger.Admit charges a request to the rate limits of its account (ledger_rate.go). When the request has
// been answered, Ledger.Count adds it to the account's atomic counters (ledger_count.go). The metrics read
// those counters (ledger_series.go).
//
// The NATS server asks the ledger to admit each new connection, and the KeyValue API asks it to admit each new consumer
// (ledger_watches.go). There is no such hook for a subscription. So once a second, Ledger.Run inspects the users that have limits, and
// closes the connections that exceed those limits (ledger_enforce.go).
//
// Counting by connection is too expensive to do all the time. So "kvorum clients" has every node
// measure for one second (ledger_members.go, ledger_sample.go). The node that was asked merges these samples
// (ledger_merge.go) with what the etcd gateways have reported (ledger_gateways.go).
package limits
