// Package peer is the private bus of the storage nodes. It carries Raft messages,
// snapshots and forwarded requests on a NATS server that no client can reach.
//
// It imports nothing of the client bus, so no lock, queue or connection is shared with
// client traffic. Package natsbus exports it, and states its guarantees.
package peer
