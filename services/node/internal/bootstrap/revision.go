package bootstrap

import (
	"log/slog"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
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
	// fallbackRaise is added to the backup's Raft term and auth revision if they cannot be derived from the clock.
	fallbackRaise = 1_000_000
)

func clockRevision(now time.Time) int64 {
	return (now.UnixMilli() - clockStartMillis) * revisionsPerMilli
}

// restoredTerm returns the Raft term at which a cluster continues from a page of a backup. It follows the clock, however the
// revision is chosen, because some of etcd's clients, such as Patroni, refuse a term below one that they have seen. A term that is
// ahead of the clock rises by the page's age instead, so that a later restore of the same backup still gets a higher term.
func restoredTerm(p *kvpb.BackupPage, now time.Time) uint64 {
	clock, saved := clockRevision(now), clockRevision(time.UnixMilli(p.GetTimeMillis()))
	switch term := uint64(clock / revisionsPerTerm); {
	case clock <= 0 || clock >= clockRevisionLimit:
	case saved > 0 && saved <= clock:
		return max(term, p.GetTerm()+1+uint64(clock-saved)/revisionsPerTerm)
	case term > p.GetTerm():
		return term
	}
	return p.GetTerm() + fallbackRaise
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
