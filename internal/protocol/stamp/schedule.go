package stamp

import "time"

// Schedule decides which id floor (see Stamp.Floor) a leader announces, and which message ids the leader may evict from the ids
// that the store remembers for deduplication. A message id passes two stages:
//
//	applied --- 12 s ---> below the floor --- 8 s of this leadership ---> may be evicted
//
// The first stage is the time in which clients repeat a write, so a floor is valid for every attempt that is sent after the floor
// was announced. The second stage gives those attempts the time to arrive. It takes only 3 s while the store is short of room for
// message ids. These times are for a Retention of 15 s, and scale with it.
//
// Every node measures from the time when it applied a message id, and counts only the time in which it was running. So a restart,
// a pause or a new leader can only make both stages longer.
type Schedule struct {
	// Retention is the minimum time for which the store remembers a write's message id.
	Retention time.Duration

	last, running      time.Duration // the last reading of the clock, and the time for which the node has run without being paused
	applied, announced history
}

// Observation is a node's state at one time, as input for Schedule.Observe.
type Observation struct {
	Now     time.Duration // the time of a monotonic clock, read after IDs
	IDs     uint64        // how many message ids the store has recorded since its creation
	Serving bool          // the node is the leader, and serves requests
	Crowded bool          // the store is short of room for further message ids
}

// Interval is how often nodes ask the leader for the id floor (see Stamp.Floor). Observe must be called at least as often.
func (s *Schedule) Interval() time.Duration { return s.Retention / 15 }

// Observe returns the id floor to announce (see Stamp.Floor), and how many of the store's oldest message ids may be evicted.
func (s *Schedule) Observe(o Observation) (floor, evictable uint64) {
	unit := s.Interval()
	s.last, s.running = o.Now, s.running+min(o.Now-s.last, 2*unit)
	s.applied.add(s.running, o.IDs, 12*unit)
	old := s.applied.at(s.running - 12*unit)
	if !o.Serving {
		s.announced = nil
		return old + 1, 0
	}
	grace := 8 * unit
	s.announced.add(s.running, old, grace)
	if o.Crowded {
		grace = 3 * unit
	}
	return old + 1, s.announced.at(s.running - grace)
}

// history has the recent values of a counter, the oldest first.
type history []sample

type sample struct {
	time  time.Duration
	value uint64
}

// add appends a sample, and drops the samples that the method at no longer needs for times from now-span on.
func (h *history) add(now time.Duration, value uint64, span time.Duration) {
	*h = append(*h, sample{now, value})
	for len(*h) > 1 && (*h)[1].time <= now-span {
		*h = (*h)[1:]
	}
}

// at returns the value at a time, or 0 if the history begins later.
func (h *history) at(t time.Duration) (value uint64) {
	for _, s := range *h {
		if s.time <= t {
			value = s.value
		}
	}
	return value
}
