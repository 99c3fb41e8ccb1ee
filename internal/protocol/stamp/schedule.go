package stamp

import "time"

// Schedule decides which floor a leader announces, and which message ids it may evict. An id passes two stages:
//
//	applied --- 12 s ---> below the floor --- 8 s of this leadership ---> may be evicted
//
// The first stage is the time in which clients repeat a write, so a floor is valid for every attempt that is sent
// after it was announced. The second gives those attempts the time to arrive. It takes 3 s while the window is short
// of room. These times are for a Retention of 15 s, and scale with it.
//
// Every node measures from when it applied an id, and counts only the time in which it ran. So a restart, a pause
// or a new leader can only make both stages longer.
type Schedule struct {
	// Retention is how long a message id is remembered at least.
	Retention time.Duration

	last, running      time.Duration // the last reading of the clock, and the time without pauses
	applied, announced history
}

// Observation is a node's situation at one time.
type Observation struct {
	Now     time.Duration // of a monotonic clock, read after IDs
	IDs     uint64        // how many message ids the state has ever had
	Serving bool          // the node is a leader that serves
	Crowded bool          // the window is short of room
}

// Interval is how often nodes ask for the floor. Observe must be called at least as often.
func (s *Schedule) Interval() time.Duration { return s.Retention / 15 }

// Observe returns the floor, and how many of the store's first ids may be evicted.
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

// add appends a value, and drops the samples that at no longer needs for times from now-span on.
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
