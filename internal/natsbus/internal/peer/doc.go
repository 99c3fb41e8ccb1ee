// Package peer is the private bus of the storage nodes. It carries Raft messages,
// snapshots and forwarded requests on a NATS server that no client can reach.
//
// It imports nothing of the client bus, so no lock, queue or connection is shared with client traffic. Package natsbus exports
// it, and states its guarantees. Decision 3 explains why there are two buses.
//
// # The way of a Raft message
//
// Each node has one Bus, which runs an embedded NATS server with routes to the other nodes' servers.
//
//  1. Bus.Send encodes the message into a frame in one of the peer's two outboxes: one for appends, and one for all other
//     messages. It never blocks; if the outbox is full, it drops the message and returns false (send.go, outbox.go).
//  2. One goroutine for each outbox adds the header and checksum to each frame, and publishes it. A sendWindow bounds the data in
//     flight, so a slow link fills the outbox instead of the NATS server's memory.
//  3. Bus.receive at the other node verifies the checksum, the cluster id and the target, and passes the messages to the handler.
//     It drops all other frames, and those of removed nodes (peer.go, frame.go).
//
// The bus never resends a frame. Raft tolerates lost messages, and repeats what it still needs. Appends and snapshots use a
// different route connection than the other Raft messages, so that bulk data does not delay a heartbeat or a vote. Only while the
// connection for bulk data is down do appends use the connection of the other messages (send.go).
//
// # Other work
//
// A third goroutine for each peer sends probes, which measure the round trip and detect that a peer's process has died
// (probe.go). Snapshots are streamed in acknowledged chunks (snapshot.go), and Bus.Forward passes a client's request to another
// node (forward.go).
//
// The bus does not decide who is a member. Its owner tells it with Bus.SetMembers, and Bus.mu guards the resulting set of peers.
package peer
