package bootstrap

import (
	"log/slog"
	"time"
)

// BumpByClock is the Bump of a restore that takes its revision from the clock.
const BumpByClock = -1

// The clock's revision counts 100,000 revisions a second from 2026-01-01 UTC. A cluster that writes less
// than that stays below it, so a later restore continues above an earlier one without knowing of it.
const (
	clockStartMillis  = 1_767_225_600_000
	revisionsPerMilli = 100
	// clockRevisionLimit is reached in 2057. Lua prints only 14 digits of a number.
	clockRevisionLimit = 100_000_000_000_000
	// fallbackBump is added to the backup's revision if the clock's revision cannot be used.
	fallbackBump = 1_000_000_000
)

// nextRevision returns the revision at which a restored cluster continues, and now if that is the clock's revision.
func nextRevision(backup, bump int64, now time.Time) (next int64, used time.Time) {
	clock := (now.UnixMilli() - clockStartMillis) * revisionsPerMilli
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
