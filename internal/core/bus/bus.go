// Package bus defines the network between the nodes of a cluster, as the core
// sees it. Package membus implements it in memory, with seeded faults, and
// internal/natsbus for production. Both pass the conformance suite in package
// bustest.
//
// As Raft allows, a message may be lost, delayed, repeated or reordered. It is
// never altered, and it is only ever delivered to the node that it was sent to,
// in the same cluster.
package bus

import "go.etcd.io/raft/v3/raftpb"

// Transport sends messages to the other nodes.
type Transport interface {
	// Send gives msgs to the network. All of them go to the node `to`, as one
	// batch where the size allows it. It never blocks: past a bound the
	// messages are dropped and false is returned, so that Raft can be told
	// that the peer is unreachable. The messages are not changed afterwards
	// by the caller nor kept by the transport after it has encoded them.
	Send(to uint64, msgs []*raftpb.Message) bool
}

// Handler takes what comes from the network. Its methods are called by the
// transport's goroutines, also concurrently for one peer, and return at once.
type Handler interface {
	// Receive takes a batch of messages from a peer. The callee owns them.
	Receive(from uint64, msgs []*raftpb.Message)
	// PeerLost tells that a peer's connection closed and that nothing answers
	// for it any more: a hint that it died, which may be wrong.
	PeerLost(id uint64)
}
