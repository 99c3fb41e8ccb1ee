// Package natskv serves the KeyValue API of NATS clients from the store, in a node's process. The
// key primary of the bucket db is the store's /db/primary.
//
// It speaks JetStream's protocol as far as that API uses it, and refuses the rest with a reason.
// Requests arrive on a route to the node's own NATS server, so each is handled by the node that its
// client or leaf node is connected to, and the account that it comes from says who sent it. The
// service keeps nothing but consumers, which clients recreate. The store authorizes every request.
//
// The mapping of keys and JetStream's formats are in the repository's internal/protocol/natskv, since the
// import uses them too. The other parts:
//
//	internal/backend   requests to the store
//	internal/events    the newest changes, for all consumers
//	internal/consumer  watches, key listings and histories
//	internal/failover  the inboxes of other nodes' consumers
package natskv
