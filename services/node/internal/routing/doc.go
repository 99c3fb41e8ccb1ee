// Package routing takes a client's request to a node that can answer it. A [Router] receives the requests, a [Relay] passes those
// for the leader on, and a [Stamper] keeps the stamp by which their late copies are refused.
//
// # Subscriptions and mappings
//
// The Router keeps the node's NATS subscriptions and subject mappings in line with its Raft role, so that a request reaches
// a node that can answer or relay it.
//
// A client can publish a request at any node, and does not know which node is the leader. Two mechanisms take the request there:
//
//   - Subject mappings (router_mappings.go). The NATS server in each node maps its own clients' requests to subjects that only one
//     node subscribes to: the node itself, which relays writes to the leader (see [Relay]). The mapping also adds a stamp, by which
//     late copies of a request are refused (docs/internals/decisions/0047-stamps.md).
//   - Subscriptions to the public subjects, in a queue group, for requests that are not mapped to a node (router_subscriptions.go).
//     A node subscribes to reads while Standing.Reads is set, which normally means that its state is up to date. A standby does
//     not. Every node subscribes to writes, because NATS prefers the subscriber on the client's own server.
//
// Both are a function of one value, the node's [Standing]. After each change, the [Handler] calls [Router.Refresh], and the
// goroutine in [Router.Run] reads the current Standing and adjusts the subscriptions and mappings under the Router's mutex.
//
// An outdated mapping cannot make a result wrong: a request that reaches the wrong node is relayed or refused, and Raft decides
// whether it takes effect. But the mappings are not only an optimization. They keep a client's writes in one relay, and so in their
// order, and the stamp that a mapping adds is needed for safety.
//
// Puts, deletes, transactions and the other ordered operations share one connection and one goroutine (writequeue.go), so that a
// client's writes are handled in the order of their arrival. Operations with reserved capacity, such as lease renewals, have a
// connection of their own, so that they do not wait behind other traffic.
//
// # The relay
//
// A relay is the one way from a node's clients to the leader. It keeps each request until it is answered, and sends it again
// if the leader changes. So a client needs no retries of its own while its node is running. Package resend has the rules, and
// docs/internals/decisions/0050-the-relay.md the reasons.
//
// On the leader, a relay passes requests to its node by a function call. On a follower, concurrent requests share a message, and so
// do their answers (relay_frame.go). A write that goes to another node gets a message id if it has none.
//
// A relay checks nothing but its own memory. The leader gets each request with its subject, reply subject and headers, and serves
// it as if it had come by itself (relay_serve.go). Only nodes can publish or subscribe on the subjects of relays.
//
// A node has one Relay for each wire.Lane, with its own connection and memory.
//
// # Stamps
//
// The Stamper keeps the stamp that a node puts on its clients' requests, so that late copies of them can be refused: see
// package stamp. It asks the leader for the id floor (stamp.Stamp.Floor) and for changes of users. So both stay current even
// while the node's own state lags or its peer bus is cut.
package routing
