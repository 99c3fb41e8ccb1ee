// Package capability names the features that each cluster version enables, from version 9 on.
package capability

import "github.com/kvorum/kvorum/internal/core/command"

// Capability is a feature that changes what commands do, what they store, or what is hashed. Its value is the cluster version
// that enables it.
type Capability uint32

const (
	// GuardedRemovals refuses commands that depend on a key which the deletion or purge of a bucket has not removed yet. It also
	// records a purge that takes several steps in the state, so that the leader can finish it.
	GuardedRemovals Capability = 9
	// OwnTTL stores the time to live that a write to a bucket has asked for.
	OwnTTL Capability = 9
	// FastHashes hashes long requests and values with xxHash instead of SHA-256.
	FastHashes Capability = 9
)

// In reports whether a cluster has the capability.
func (c Capability) In(members *command.Roster) bool { return members.GetVersion() >= uint32(c) }
