package replica

import "slices"

// This file decides which time a leader writes into log entries.
//
// The times of revisions never decrease, so a single time that is far ahead would affect
// all later ones. A leader therefore does not simply use its own wall clock:
//
//   - It uses the median of the voters' wall clocks, or its own if that is within ClockTolerance of it.
//   - A jump of more than clockJumpMax that no second clock confirms is ignored for clockJumpDelay.
//   - While the clocks are behind the last recorded time, the time advances at half speed.
//
// Wall times are Unix times, and now is the node's monotonic clock, all in nanoseconds.

const (
	second = 1_000_000_000
	hour   = 3600 * second

	// ClockTolerance is how far a node's clock may be from the median of the voters' clocks and still be used. It allows for the
	// network delay with which the other nodes' clock readings arrive.
	ClockTolerance = 2 * second
	// clockJumpMax is the largest jump ahead of the cluster's time that a single node's clock can cause at once. It is generous,
	// because a restart after a long downtime looks the same as a jump.
	clockJumpMax = 90 * 24 * hour
	// clockJumpDelay is how long an unconfirmed jump of more than clockJumpMax must persist before it is accepted.
	clockJumpDelay = hour
	// clockReadingAge is how long a reading of a peer's wall clock is used.
	clockReadingAge = 10 * second
)

// clockReading is a wall-clock time, and the time on this node's monotonic clock at which it was learned.
type clockReading struct{ wall, at int64 }

// advanced returns the reading's wall time plus the time that has passed since.
func (r clockReading) advanced(now int64) int64 { return r.wall + now - r.at }

// slowed is like advanced, but counts only half of the time that has passed.
func (r clockReading) slowed(now int64) int64 { return r.wall + (now-r.at)/2 }

// clusterClock is one node's estimate of the cluster's time. The zero value is ready to use.
type clusterClock struct {
	peers    map[uint64]clockReading
	recorded clockReading // the time in the state machine; zero if it has none
	// beforeJump is the expected time when an unconfirmed jump was first seen; zero if there is none.
	beforeJump clockReading
	sorted     []int64 // reused by median
}

// Heard records a peer's wall clock.
func (c *clusterClock) Heard(peer uint64, wall, now int64) {
	if c.peers == nil {
		c.peers = map[uint64]clockReading{}
	}
	c.peers[peer] = clockReading{wall, now}
}

// Recorded tells the clock the newest time that the state machine has recorded, or 0 if it has none.
func (c *clusterClock) Recorded(wall, now int64) {
	if wall > 0 && (c.recorded.wall == 0 || wall > c.recorded.slowed(now)) {
		c.recorded = clockReading{wall, now}
	}
}

// Time returns the cluster's time, given this node's wall clock. voters may include this node.
func (c *clusterClock) Time(own, now int64, voters []uint64) int64 {
	wall, confirmed := c.median(own, now, voters)
	if c.recorded.wall == 0 {
		return max(wall, 1)
	}
	if expected := c.recorded.advanced(now); confirmed || wall-expected <= clockJumpMax {
		c.beforeJump = clockReading{}
	} else {
		if c.beforeJump.wall == 0 {
			c.beforeJump = clockReading{expected, now}
		}
		if now-c.beforeJump.at < clockJumpDelay {
			wall = c.beforeJump.advanced(now)
		}
	}
	return max(wall, c.recorded.slowed(now))
}

// median returns the median of the voters' clocks, and whether at least two clocks are at or beyond that time.
func (c *clusterClock) median(own, now int64, voters []uint64) (wall int64, confirmed bool) {
	all := append(c.sorted[:0], own)
	for _, id := range voters {
		if r, ok := c.peers[id]; ok && now-r.at <= clockReadingAge {
			all = append(all, r.advanced(now))
		}
	}
	slices.Sort(all)
	c.sorted = all
	// With an even number of clocks, there are two middle values. The later value is used only if it is closer to the time
	// expected from the last recorded one. The next log entry corrects a time that is too early, but nothing can correct a time
	// that is too late.
	i := (len(all) - 1) / 2
	if later, expected := len(all)/2, c.recorded.advanced(now); c.recorded.wall != 0 && clockDistance(all[later], expected) < clockDistance(all[i], expected) {
		i = later
	}
	wall = all[i]
	if clockDistance(own, wall) <= ClockTolerance {
		wall = own
	}
	return wall, i < len(all)-1
}

func clockDistance(a, b int64) int64 { return max(a-b, b-a) }
