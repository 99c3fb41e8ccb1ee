package peer

import (
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/api"
)

// Bounds of the peer bus.
const (
	// FrameGoalBytes is the size beyond which no further Raft message is added to a frame.
	FrameGoalBytes = 1 << 20
	// MaxMessageBytes bounds one encoded Raft message, unless the message has a log entry above the default --max-request-bytes.
	// Send refuses a message above messageBytesCeiling.
	MaxMessageBytes     = 8 << 20
	messageBytesCeiling = 16 << 20
	// PeerQueueBytes bounds the encoded messages that wait to be sent to one peer. Beyond that size, Send returns false.
	PeerQueueBytes = 32 << 20
	// RouteBacklogBytes bounds the log entries that the embedded server queues for one peer: a full sendWindow plus the largest
	// message. Beyond that the sender waits, and its outbox fills.
	RouteBacklogBytes = embedded.RouteBacklogBytes

	// SnapshotChunkBytes is the unit in which snapshots and log entries are acknowledged. At first, SnapshotWindow chunks may be
	// unacknowledged at a time. That number can grow to windowChunksMax: see sendWindow.
	SnapshotChunkBytes = 256 << 10
	SnapshotWindow     = 4
	windowChunksMax    = 60
	// SnapshotIdle is how long the other side of a snapshot transfer may be silent before the transfer is ended, at the default
	// election timeout.
	SnapshotIdle = 10 * time.Second
	// MaxSnapshotHeaderBytes bounds the header of a snapshot.
	MaxSnapshotHeaderBytes = 1 << 20

	// ReachableWithin is how recently a peer with a short round trip must have been heard from to be Reachable, at the default
	// election timeout. A peer is probed at the interval probeEvery while it is silent or its round trip is above
	// distantRoundTrip. Otherwise it is probed at the interval measureEvery.
	ReachableWithin  = time.Second
	probeEvery       = 500 * time.Millisecond
	measureEvery     = 5 * time.Second
	distantRoundTrip = 100 * time.Millisecond

	peerPayloadBytesMax = api.PayloadBytesCeiling + 64<<10 // the largest message on the bus, for forwarded requests and their replies
	pendingMessages     = 65_536
	pendingBytes        = 128 << 20
)
