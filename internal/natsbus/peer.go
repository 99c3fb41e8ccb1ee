package natsbus

import (
	"context"
	"iter"

	"github.com/kvorum/kvorum/internal/core/bus"
	"github.com/kvorum/kvorum/internal/natsbus/internal/peer"
	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// The peer bus is implemented in internal/peer.
type (
	// PeerBus is a node's connection to the other nodes. It implements
	// bus.Transport. All methods may be called from any goroutine.
	PeerBus = peer.Bus
	// PeerConfig says how a node joins the peer bus.
	PeerConfig = peer.Config
	// Peer is another node of the cluster.
	Peer = peer.Peer
	// Link is what a node has measured of its connection to a member.
	Link = peer.Link
	// Histogram counts durations in the buckets of RoundTripBounds.
	Histogram = peer.Histogram
	// SnapshotHandler takes a snapshot from another node. It reads r to its end;
	// any error of r means that the snapshot is not whole. What it returns is what
	// SendSnapshot returns on the other node. ctx ends with the peer bus.
	SnapshotHandler = peer.SnapshotHandler
)

// RoundTripBounds are the upper bounds of a Histogram's buckets, in seconds.
var RoundTripBounds = peer.RoundTripBounds

// StartPeer joins the peer bus; peers that are not there yet are tried for
// ever. It fails within seconds when it cannot listen, naming the address. The
// handler may be called before StartPeer returns and is not called after Close
// has returned. ctx bounds the start only.
func StartPeer(ctx context.Context, cfg PeerConfig, h bus.Handler) (*PeerBus, error) {
	return peer.Start(ctx, cfg, h)
}

// Twin detects a duplicate member: it reports whether a peer bus with cfg's name runs at an address.
// It is called before this node listens, so whatever answers is another process.
func Twin(ctx context.Context, cfg PeerConfig, address string) bool {
	return peer.Twin(ctx, cfg, address)
}

// SurveyPeers yields the identities of the peer buses with cfg's secret at some addresses. If cfg has a ClusterID, it
// leaves out those with another.
func SurveyPeers(ctx context.Context, cfg PeerConfig, addresses []string) iter.Seq2[string, identity.Identity] {
	return peer.Survey(ctx, cfg, addresses)
}
