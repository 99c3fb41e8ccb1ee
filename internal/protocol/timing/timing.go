// Package timing derives all timeouts for peers and disks from one setting, the election timeout.
//
// Only availability depends on these timers. Nodes with different election timeouts remain consistent.
package timing

import (
	"cmp"
	"time"
)

// DefaultElection is the default election timeout.
const DefaultElection = time.Second

// Scale is an election timeout. The zero value stands for DefaultElection.
type Scale time.Duration

// Election is how long a follower goes without hearing from its leader before it calls an election.
func (s Scale) Election() time.Duration { return cmp.Or(time.Duration(s), DefaultElection) }

// Heartbeat is the interval of a leader's heartbeats. It does not grow beyond its default, so followers that still have the
// default election timeout do not call an election against a leader with a longer timeout.
func (s Scale) Heartbeat() time.Duration { return min(s.Election(), DefaultElection) / 4 }

// QuorumSilence plus the measured round trip is how long a leader accepts writes without hearing from a quorum.
func (s Scale) QuorumSilence() time.Duration { return s.Election() / 2 }

// DiskStall is how long a disk sync may take on a leader whose followers' disks are much faster.
func (s Scale) DiskStall() time.Duration { return s.Election() }

// LeaderWait is how long a request waits while no leader is known.
func (s Scale) LeaderWait() time.Duration { return 2 * s.Election() }

// Request is how long a request may wait for its quorum. After that, the outcome of a write is unknown.
func (s Scale) Request() time.Duration { return 5*time.Second + 2*s.Election() }

// Lag plus twice the quorum's latency is how long a read that a quorum has confirmed may wait for the node to apply the log.
// After that, further reads go to other nodes.
func (s Scale) Lag() time.Duration { return s.Election() * 3 / 10 }

// patient returns the base unit of the timeouts that do not delay a failover: the election timeout, but at least DefaultElection.
// Those timeouts need not shrink with a shorter election timeout.
func (s Scale) patient() time.Duration { return max(s.Election(), DefaultElection) }

// Reply is how long a request may take if its client has not sent a timeout.
func (s Scale) Reply() time.Duration { return 4 * s.patient() }

// SlowReply is like Reply, for a slow quorum. latency is the time that the quorum needs for a disk sync and a round trip, and a
// write can take three times that long. The result is at most Request, unless Reply is longer.
func (s Scale) SlowReply(latency time.Duration) time.Duration {
	return max(s.Reply(), min(4*latency, s.Request()))
}

// PeerSilence plus the measured round trip is how long a silent peer counts as reachable.
func (s Scale) PeerSilence() time.Duration { return s.patient() }

// PeerCall plus twice the measured round trip is how long a member may take to answer another.
func (s Scale) PeerCall() time.Duration { return s.patient() }

// Handshake bounds the TLS handshake of a connection, and again its login.
func (s Scale) Handshake() time.Duration { return 10 * s.patient() }

// RoutePing is how long the answer to a NATS route's ping or to a probe may take. Most broken routes fail at once. A route that
// only hangs must be replaced before TCP's retransmissions have backed off to long intervals.
func (s Scale) RoutePing() time.Duration { return 4 * s.patient() }

// RouteWrite is how long a write to a route's socket may block.
func (s Scale) RouteWrite() time.Duration { return 5 * s.patient() }

// RouteQueue limits the log entries or snapshot data in flight on a link between two nodes. The limit is expressed as the time
// that their transfer takes. It must be above the round-trip time to use the full bandwidth, and below RoutePing, because pings
// wait behind that data.
func (s Scale) RouteQueue() time.Duration { return s.patient() * 3 / 2 }

// SnapshotIdle is how long the other side of a snapshot transfer may be silent.
func (s Scale) SnapshotIdle() time.Duration { return 10 * s.patient() }

// SnapshotStall is how long the sender's disk may take for one chunk of a snapshot. The receiver accepts no
// other snapshot meanwhile.
func (s Scale) SnapshotStall() time.Duration { return 120 * s.patient() }

// PartitionTick is the interval at which a node checks whether it is partitioned.
func (s Scale) PartitionTick() time.Duration { return s.patient() / 4 }

// AuthBarrier is how long an unreachable member delays events after authentication is enabled.
func (s Scale) AuthBarrier() time.Duration { return 3 * s.patient() }

// Survey is how long a gateway waits for the status of one node.
func (s Scale) Survey() time.Duration { return s.patient() * 3 / 2 }

// LeaderCheck is the interval at which a gateway checks for a leader, for the streams that require one.
func (s Scale) LeaderCheck() time.Duration { return s.patient() }

// Stop bounds each step of a graceful stop: leaving the cluster, and handing over to other nodes.
func (s Scale) Stop() time.Duration { return 5 * s.patient() }

// Outage is how long a node must be without a leader to conclude that no election will succeed.
func (s Scale) Outage() time.Duration { return 10 * s.patient() }
