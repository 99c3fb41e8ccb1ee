package bootstrap

import (
	"log/slog"
	"time"
)

// BumpByClock is the Bump of a restore that takes its revision from the clock.
const BumpByClock = -1

// A restore derives its revision from the clock, counting 100,000 revisions per second since 2026-01-01 UTC. This is called the
// clock's revision. The revision of a cluster that writes more slowly stays below the clock's. So a later restore continues above
// all revisions of an earlier restore, without having to know them.
const (
	clockStartMillis  = 1_767_225_600_000
	revisionsPerMilli = 100
	// clockRevisionLimit is reached in 2057. Revisions stay below it because Lua prints only 14 digits of a number.
	clockRevisionLimit = 100_000_000_000_000
	// fallbackBump is added to the backup's revision if the clock's revision cannot be used.
	fallbackBump = 1_000_000_000
	// revisionsPerTerm divides the clock's revision to give a restored cluster's Raft term. That term thus counts seconds, and
	// fits into the term of a delivery.Epoch.
	revisionsPerTerm = 1000 * revisionsPerMilli
	// minTermRaise is the least that a restore adds to the backup's Raft term if it does not derive the term from the clock.
	minTermRaise = 1_000_000
)

func clockRevision(now time.Time) int64 {
	return (now.UnixMilli() - clockStartMillis) * revisionsPerMilli
}

// termRaise returns what a restore adds to the backup's Raft term. The term follows the clock as the revision
// does, because some of etcd's clients, such as Patroni, refuse a term below one that they have seen.
func termRaise(backup uint64, bump int64, now time.Time) uint64 {
	clock := clockRevision(now)
	if raise := clock/revisionsPerTerm - int64(backup); bump == BumpByClock && raise > 0 && clock < clockRevisionLimit {
		return uint64(raise)
	}
	return uint64(max(minTermRaise, bump/1000))
}

// nextRevision returns the revision at which a restored cluster continues. used is now if that revision was derived from the
// clock, and otherwise zero.
func nextRevision(backup, bump int64, now time.Time) (next int64, used time.Time) {
	clock := clockRevision(now)
	switch {
	case bump == BumpByClock && backup < clock && clock < clockRevisionLimit:
		return clock, now
	case bump == BumpByClock:
		slog.Warn("the clock's revision is not above the backup's, or is too large, so 10^9 is added to the backup's instead: "+
			"check the clock; a second restore can repeat revisions and fencing tokens", "clock", now, "clockRevision", clock)
		return backup + fallbackBump, time.Time{}
	case bump > 0 && backup+bump < clock:
		slog.Warn("--bump-revision ends below the clock's revision, so fencing tokens go backwards if an earlier restore "+
			"has used the clock: restore without the flag", "clock", now, "clockRevision", clock)
	}
	return backup + bump, time.Time{}
}
