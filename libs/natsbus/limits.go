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
	// RouteBacklogBytes bounds what the embedded server holds of one peer's log entries: a
	// full window and the largest message. Then the sender waits and its queue fills.
	RouteBacklogBytes = 32 << 20

	// SnapshotChunkBytes is the unit in which snapshots and log entries are acknowledged. The
	// window has SnapshotWindow chunks at first, and grows to windowChunksMax: releases up to
	// 0.5.0 buffer 64.
	SnapshotChunkBytes = 256 << 10
	SnapshotWindow     = 4
	windowChunksMax    = 60
	// SnapshotIdle ends a transfer whose other side is silent, at the default election timeout.
	SnapshotIdle = 10 * time.Second
	// MaxSnapshotHeaderBytes bounds the header of a snapshot.
	MaxSnapshotHeaderBytes = 1 << 20

	// ReachableWithin is how recently a near peer must have been heard to be Reachable, at the
	// default election timeout. A peer is probed every probeEvery while it is silent or its
	// round trip is above distantRoundTrip, and otherwise every measureEvery.
	ReachableWithin  = time.Second
	probeEvery       = 500 * time.Millisecond
	measureEvery     = 5 * time.Second
	distantRoundTrip = 100 * time.Millisecond

	peerPayloadBytesMax = api.PayloadBytesCeiling + 64<<10 // forwarded requests and their replies
	pendingMessages     = 65_536
	pendingBytes        = 128 << 20
)

// routePingsMax is how many pings a server sends on a route of the client bus while it waits for one
// pong. Only they reveal that such a route is cut. The peer bus has one: they are much of what an idle node does.
const routePingsMax = 4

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
	// connectLineBytesMax replaces it until a connection has logged in, to make room for a token.
	connectLineBytesMax = api.MaxTokenBytes + MaxControlLineBytes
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
