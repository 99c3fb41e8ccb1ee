// Package clients counts what users and connections cost, and enforces the limits of users on this
// node. The state machine enforces the limit of leases, and each etcd gateway enforces the limits of
// its own connections and watches.
//
// A principal is the identity with which a request arrives: the id of a user, one of Kvorum's services,
// or the empty string while authentication is disabled. The Ledger has an account for each principal.
//
// # The path of a request
//
// Ledger.Admit charges a request to the rate limits of its account (rate.go). When the request has
// been answered, Ledger.Count adds it to the account's atomic counters (count.go). The metrics read
// those counters (series.go).
//
// # Limits of connections and watches
//
// The NATS server asks the ledger to admit each new connection, and the KeyValue API asks it to admit each new consumer
// (watches.go). There is no such hook for a subscription. So once a second, Ledger.Run inspects the users that have limits, and
// closes the connections that exceed those limits (enforce.go).
//
// # The list of clients
//
// Counting by connection is too expensive to do all the time. So "kvorum clients" has every node
// measure for one second (members.go, sample.go). The node that was asked merges these samples
// (merge.go) with what the etcd gateways have reported (gateways.go).
package clients
