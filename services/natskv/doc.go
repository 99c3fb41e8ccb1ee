// Package natskv serves the KeyValue API of NATS clients from the store, in a node's process. For example, the key "primary" in
// the bucket "db" is the store's key /db/primary.
//
// It implements as much of JetStream's protocol as that API uses, and refuses the rest with a reason. Requests arrive on a route
// to the node's own NATS server (decision 36). So each request is handled by the node to which its client or leaf node is
// connected, and the request's NATS account identifies the sender. The store authorizes every request. Recent changes are kept in
// memory and shared by all users, so a consumer checks its user's permission itself before each batch of deliveries.
//
// # The way of a request
//
//  1. session.receive gets the message from the route, checks its reply subject, and finds its operation (dispatch.go). It runs
//     on the goroutine that delivers all messages of the route, so it must not block.
//  2. A write or a get is converted to a request of the store's bucket API, and started without waiting (entries.go). A request
//     that needs several steps, such as a purge, gets its own goroutine (buckets.go, purge.go).
//  3. Package backend passes the request to this node by a function call, or forwards it to the leader. It keeps the writes of a
//     connection in order (decision 43).
//  4. The result is converted to JetStream's format, and sent on the route.
//
// A watch, a key listing or a history is a JetStream consumer. It first reads its entries from the store, and then follows the
// newest changes in memory.
//
// # State
//
// Buckets and their entries are part of the replicated state. This package stores nothing on disk. The type service lasts as long
// as the node, and the type session lasts as long as one route to the node's NATS server. The session owns the consumers, so they
// end when the route closes, and clients recreate them.
//
// # Packages
//
// The mapping of keys and JetStream's formats are in the repository's internal/protocol/natskv, because the import of buckets
// uses them too. The other parts are:
//
//	internal/backend   requests to the store
//	internal/consumer  watches, key listings and histories
package natskv
