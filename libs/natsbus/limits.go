package natsbus

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// Bounds of the peer bus.
const (
	// FrameGoalBytes is where a frame of several Raft messages is closed.
	FrameGoalBytes = 1 << 20
	// MaxMessageBytes bounds one encoded Raft message, unless its entry is above the default
	// --max-request-bytes. Send refuses one above messageBytesCeiling.
	MaxMessageBytes     = 8 << 20
	messageBytesCeiling = 16 << 20
	// PeerQueueBytes bounds the encoded messages that wait for one peer. Past
	// it Send returns false.
	PeerQueueBytes = 32 << 20
	// RouteBacklogBytes bounds what the embedded server holds for one peer's
	// Raft connection: past it the sender waits and its queue fills. It is
	// looked at after each routeCheckBytes sent.
	RouteBacklogBytes = 32 << 20
	routeCheckBytes   = 4 << 20

	// SnapshotChunkBytes and SnapshotWindow bound what of a snapshot is under
	// way at once; SnapshotIdle ends a transfer whose other side is silent.
	SnapshotChunkBytes = 256 << 10
	SnapshotWindow     = 4
	SnapshotIdle       = 10 * time.Second
	// MaxSnapshotHeaderBytes bounds the header of a snapshot.
	MaxSnapshotHeaderBytes = 1 << 20

	// ReachableWithin is how recently a peer must have been heard to be
	// Reachable. A peer that has been silent for probeEvery is asked.
	ReachableWithin = time.Second
	probeEvery      = 500 * time.Millisecond

	peerPayloadBytesMax = api.PayloadBytesCeiling + 64<<10 // forwarded requests and their replies
	pendingMessages     = 65_536
	pendingBytes        = 128 << 20
)

// A route whose other side gives no pong until the next ping is closed. Most breaks
// show at once; this is for those that do not, so that a new connection is tried
// before TCP's own repeats are far apart: the first six seconds have one at least
// every 3.2. Both sides ping every route, which is much of what an idle node does.
const (
	routePing     = 4 * time.Second
	routePingsMax = 1
)

// Bounds of the client bus.
const (
	// MaxConnections bounds the client connections of one server, apart from its reserve.
	// There are fewer where the limit of open files is low: half of it, or keptDescriptors, are not for them.
	MaxConnections  = 65_536
	keptDescriptors = 4096
	// A user or a program may have this part of MaxSubscriptions, or of a higher limit, for inboxes.
	inboxesPart = 16
	// MaxSubscriptions is the default limit of subscriptions on one connection or leaf link.
	// A watched key or prefix takes two. The node's own connections need FewestSubscriptions.
	MaxSubscriptions    = 1 << 20
	FewestSubscriptions = 1024
	// MaxControlLineBytes bounds a protocol line, and so a subject: a key of
	// api.MaxSubjectKeyBytes with every byte escaped fits twice.
	MaxControlLineBytes = 8192
	// ClientPendingBytes is how far a client may stay behind, and ClientWriteDeadline
	// how long it may take nothing at all, before it is cut off. A socket takes more
	// only when a third of its buffer is free, up to 1.3 MiB: at 1 Mbit/s, that is this
	// long. Nobody waits meanwhile: each connection is written to by itself.
	ClientPendingBytes  = 64 << 20
	ClientWriteDeadline = 12 * time.Second
	// LameDuckWithin is how long LameDuck takes to send the clients elsewhere.
	LameDuckWithin = time.Second
)

// Bounds of starting and stopping a server.
const (
	startWithin = 5 * time.Second
	stopWithin  = 5 * time.Second
	// connectWithin is for connections inside the process, which only a lack of CPU can delay.
	connectWithin = 30 * time.Second
)
