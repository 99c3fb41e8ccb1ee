// Package capability names the features that each cluster version enables.
package capability

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// Capability is a feature that changes what commands do, what they store, or what is hashed. Its value is the cluster version
// that enables it.
type Capability uint32

const (
	// ClusterUID gives the cluster a UID.
	ClusterUID Capability = 2
	// OwnPassword lets users change their own passwords.
	OwnPassword Capability = 2

	// RevisionMetadata records the time, author and note of each revision.
	RevisionMetadata Capability = 3
	// Retention allows retention rules.
	Retention Capability = 3
	// Buckets allows buckets.
	Buckets Capability = 3
	// Journal records the changes that events do not show, for continuous backups.
	Journal Capability = 3

	// LeaseKeysLast checks the permission for a command's own keys before that for the keys of its leases.
	LeaseKeysLast Capability = 4
	// FullJournal also journals leases, sweeps and empty steps of purges.
	FullJournal Capability = 4
	// BoundedSweeps keeps sweeps within the free space, ends their steps only between keys, and continues purges with them.
	BoundedSweeps Capability = 4
	// BucketSweeps deletes a bucket at once and sweeps its keys later, and purges keys that are older than their bucket.
	BucketSweeps Capability = 4

	// ElapsedTime records the elapsed time, with which a new leader continues the timers of leases and TTLs.
	ElapsedTime Capability = 5
	// LargeRequests allows requests above api.MaxRequestBytes.
	LargeRequests Capability = 5
	// BucketTTLChanges applies a change of a bucket's time to live to its keys.
	BucketTTLChanges Capability = 5
	// ManualAlarms allows alarms that are set by hand.
	ManualAlarms Capability = 5

	// Quotas allows quotas.
	Quotas Capability = 6
	// UserLimits allows limits of users, and requests about clients.
	UserLimits Capability = 6
	// IDLifetime keeps message ids for a minimum time.
	IDLifetime Capability = 6
	// LargeDeletes deletes large ranges in parts.
	LargeDeletes Capability = 6

	// PutAndDelete allows a transaction to put and delete the same key.
	PutAndDelete Capability = 7
	// DryRuns allows transactions that are only checked.
	DryRuns Capability = 7
	// OwnedPuts allows puts that return a key to its bucket, and records the owner in retained versions. It also counts the
	// markers of expired keys apart.
	OwnedPuts Capability = 7
	// LargeLeases allows leases with more than api.MaxLeaseKeys keys.
	LargeLeases Capability = 7
	// LockAllowance admits the keys of locks above a quota's limit of history.
	LockAllowance Capability = 7
	// PurgedReplies removes the values that a bucket's purge has removed from remembered replies.
	PurgedReplies Capability = 7
	// OutdatedNodeRefusal refuses a node with an empty disk that does not know the cluster version.
	OutdatedNodeRefusal Capability = 7

	// Stamps logs each command's id floor, and the auth revision of its sender's login.
	Stamps Capability = 8
	// JoinBesideStandby lets a node join while there is a standby.
	JoinBesideStandby Capability = 8
	// DuplicateWindows allows a write to a bucket to have a client's duplicate id.
	DuplicateWindows Capability = 8
	// BulkSteps allows large steps in the deletion or purge of a bucket.
	BulkSteps Capability = 8

	// GuardedRemovals refuses commands that depend on a key which the deletion or purge of a bucket has not removed yet. It also
	// records a purge that takes several steps in the state, so that the leader can finish it.
	GuardedRemovals Capability = 9
	// OwnTTL stores the time to live that a write to a bucket has asked for.
	OwnTTL Capability = 9
	// FastHashes hashes long requests and values with xxHash instead of SHA-256.
	FastHashes Capability = 9

	// LockKinds refuses a contender for a lock while its name is used as a semaphore, and the other way round.
	LockKinds Capability = 10
	// ShortLeaseIDs counts a key as a contender for a lock also if its lease id has no leading zeros, as etcd's clients write it.
	ShortLeaseIDs Capability = 10
	// Additions allows puts that add to a number.
	Additions Capability = 10
	// OwnTTLInPuts allows a put to state the key's own time to live in a bucket, including that the key never expires.
	OwnTTLInPuts Capability = 10
	// RefusalOfAllKeys words a missing permission for all keys without naming the key "\x00".
	RefusalOfAllKeys Capability = 10
	// AnonymousRepeats recognises a repeated write after the last user was deleted.
	AnonymousRepeats Capability = 10
	// ProtectedMode says that no node admits anonymous clients from other machines unless it is told to. It changes no command.
	ProtectedMode Capability = 10

	// RefusalsNotRemembered does not remember a refusal for a missing login or permission under the message id.
	RefusalsNotRemembered Capability = 11
	// AdditionsKeepDeadlines leaves the deadline of a key alone when a put adds to its number, and gives a counter to its bucket.
	AdditionsKeepDeadlines Capability = 11
	// ShortLivedIDs keeps the message ids that a relay has added apart from those that clients have chosen.
	ShortLivedIDs Capability = 11
	// PurgeMarks records each purge, and hides the purged values in the history.
	PurgeMarks Capability = 11
)

// In reports whether a cluster has the capability.
func (c Capability) In(members *command.Roster) bool { return c.At(members.GetVersion()) }

// At reports whether a cluster version has the capability.
func (c Capability) At(version uint32) bool { return version >= uint32(c) }

// Require returns an error of kind unavailable if a cluster lacks the capability. feature is the subject of the message, such as
// "a note".
func (c Capability) Require(members *command.Roster, feature string) error {
	if c.In(members) {
		return nil
	}
	return api.Errorf(api.KindUnavailable, "%s needs cluster version %d: upgrade all nodes", feature, c)
}
