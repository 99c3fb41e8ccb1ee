package status

import "time"

// The files partition*.go move clients off a node that is partitioned from its cluster.
//
// A partitionDetector decides whether clients may be better served by another node, and a clientEvictor makes them try one. The
// node never stops accepting connections, because it cannot be sure that a majority exists elsewhere. Only availability depends on
// this; consistency does not.
//
// Durations are counted in ticks, not by the clock, so that a process that was paused does not mistake the pause for a network
// failure.

// partitionTick is the interval between calls of partitionDetector.Observe and of clientEvictor.Evict, at the default election timeout.
const partitionTick = 250 * time.Millisecond

const (
	// minorityTicks is how long a node without a leader must be out of contact with a majority before it counts as partitioned.
	minorityTicks = int(time.Second / partitionTick)
	// partialTicks is how long a node must lack a usable leader before it counts as partitioned, in the cases that minorityTicks
	// does not cover. It is much longer than an election.
	partialTicks = int(5 * time.Second / partitionTick)
)

// partitionView is what a node knows about its cluster.
type partitionView struct {
	Leader bool // the node follows a leader, or serves as one
	Routed bool // the requests of the node's clients can reach that leader
	Voter  bool // the node is a voter
	Peers  []partitionPeer
}

// partitionPeer is a voter other than this node.
type partitionPeer struct {
	Reachable bool        // this node has heard from the peer recently
	Routed    bool        // requests of clients can pass between the peer and this node
	Stopped   func() bool // whether its process is known not to run; may block briefly
}

func (v partitionView) quorum() int { return (len(v.Peers)+v.votes())/2 + 1 }

func (v partitionView) votes() int {
	if v.Voter {
		return 1
	}
	return 0
}

func (v partitionView) count(match func(partitionPeer) bool) (n int) {
	for _, p := range v.Peers {
		if match(p) {
			n++
		}
	}
	return n
}

// partitionDetector recognises a partition. The zero value is ready for use.
type partitionDetector struct {
	unserved    int  // consecutive ticks without a usable leader
	minority    int  // consecutive ticks without a leader and without contact with a majority
	outage      bool // so many peers were found stopped that no majority can exist
	partitioned bool
}

// Observe reports whether the node is partitioned: it has no usable leader, and others may have one.
func (d *partitionDetector) Observe(v partitionView) bool {
	reachable := v.count(func(p partitionPeer) bool { return p.Reachable })
	if (v.Leader && v.Routed) || (!v.Leader && reachable == len(v.Peers)) {
		*d = partitionDetector{}
		return false
	}
	d.unserved++
	d.minority++
	// While so many peers are stopped that no majority can exist (d.outage), the peers are probed only every partialTicks.
	if v.Leader || reachable+v.votes() >= v.quorum() || d.outage {
		d.minority = 0
	}
	if d.partitioned || (d.minority < minorityTicks && d.unserved < partialTicks) {
		return d.partitioned
	}
	switch {
	case !v.Leader && v.count(func(p partitionPeer) bool { return p.Reachable || !p.Stopped() }) < v.quorum():
		*d = partitionDetector{outage: true}
	case d.outage: // peers are starting, and get time to make contact
		*d = partitionDetector{}
	default:
		d.partitioned = true
	}
	return d.partitioned
}
