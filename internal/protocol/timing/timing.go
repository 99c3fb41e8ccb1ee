// Package timing derives every timer that judges a peer or a disk from one setting, the election timeout.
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

// Heartbeat is the interval of a leader's heartbeats. It does not grow beyond its default, so a leader
// with a longer election timeout keeps followers that still have the default.
func (s Scale) Heartbeat() time.Duration { return min(s.Election(), DefaultElection) / 4 }

// QuorumSilence, plus the measured round trip, is how long a leader accepts writes without hearing from a quorum.
func (s Scale) QuorumSilence() time.Duration { return s.Election() / 2 }

// DiskStall is how long a sync may take on a leader whose followers' disks are much faster.
func (s Scale) DiskStall() time.Duration { return s.Election() }

// LeaderWait is how long a request waits while no leader is known.
func (s Scale) LeaderWait() time.Duration { return 2 * s.Election() }

// Request is how long a request may wait for its quorum. After that, the outcome of a write is unknown.
func (s Scale) Request() time.Duration { return 5*time.Second + 2*s.Election() }

// Lag, plus twice the quorum's latency, is how long a confirmed read may wait for a node's state
// before further reads go to other nodes.
func (s Scale) Lag() time.Duration { return s.Election() * 3 / 10 }
