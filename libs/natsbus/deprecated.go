package natsbus

import "github.com/kvorum/kvorum/libs/natsbus/internal/peer"

// Bounds of the peer bus, which internal/peer/limits.go explains.
//
// Deprecated: PeerBus applies them itself. The limits that concern clients are in libs/api.
const (
	FrameGoalBytes         = peer.FrameGoalBytes
	MaxMessageBytes        = peer.MaxMessageBytes
	PeerQueueBytes         = peer.PeerQueueBytes
	RouteBacklogBytes      = peer.RouteBacklogBytes
	SnapshotChunkBytes     = peer.SnapshotChunkBytes
	SnapshotWindow         = peer.SnapshotWindow
	SnapshotIdle           = peer.SnapshotIdle
	MaxSnapshotHeaderBytes = peer.MaxSnapshotHeaderBytes
	ReachableWithin        = peer.ReachableWithin
)
