package client

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	// herdSpread is the time over which clients spread their requests when all of them need to catch up at once, for example when
	// their node begins a new stream of events. It prevents a thundering herd.
	herdSpread = 200 * time.Millisecond
	// Before a watch requests missed events again, it waits retry.FirstPause after an answer that did not advance its position,
	// and failedPause after a failure. The pause doubles up to longestPause, or up to longestOverloadedPause while the watch
	// fan-out is overloaded. The pause is jittered.
	failedPause            = 32 * retry.FirstPause
	longestPause           = 256 * retry.FirstPause
	longestOverloadedPause = 1024 * retry.FirstPause
)

// scheduleSlot is a watch's state in the scheduler. Watcher.mu guards it.
type scheduleSlot struct {
	ticket  int           // identifies the watch's current entry in the scheduler; older entries are ignored
	waiting bool          // the watch has an entry in the scheduler
	herd    bool          // the watch's entry is delayed only by herdSpread, and not by a backoff
	busy    bool          // the watch's request for missed events has been sent, and is not answered yet
	pause   time.Duration // the delay before the next request; 0 after an answer that advanced the watch
	failed  bool
}

// backOff lengthens the pause before a watch's next request for missed events. err is nil after an answer that did not advance
// the watch.
func (a *scheduleSlot) backOff(err error) {
	least, most := retry.FirstPause, longestPause
	if err != nil {
		least = failedPause
	}
	// Errors that set RetryAfter come from a rate limit. That allows bursts of only one second's worth of requests, so a longer
	// pause would gain nothing.
	if e, ok := asError(err); ok && e.Kind == api.KindOverloaded && e.RetryAfter == 0 {
		most = longestOverloadedPause
	}
	a.pause = min(max(2*a.pause, least), most)
}

// scheduler decides when the watches of a client ask for the events that they have missed. Watches with the same delay share a
// timer, and only one call of the function ask runs at a time. So the number of requests grows with the number of connections,
// not with the number of watches (docs/internals/decisions/0038-catch-up-per-connection.md).
type scheduler struct {
	ask func([]entry) // called by one goroutine at a time

	mu      sync.Mutex // locked after Watcher.mu
	delayed map[time.Duration]*delayed
	due     []entry
	running bool
}

// entry is a watch that waits to request its missed events. The entry is obsolete if the watch's scheduleSlot.ticket no longer
// equals ticket.
type entry struct {
	w      *Watcher
	ticket int
}

type delayed struct {
	timer   *time.Timer
	entries []entry
}

// add schedules a watch's request for missed events, after a random delay of at most pause.
func (s *scheduler) add(e entry, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pause == 0 {
		s.start(e)
		return
	}
	d := s.delayed[pause]
	if d == nil {
		wait := transport.Jittered(pause)
		if pause == herdSpread {
			wait = rand.N(herdSpread)
		}
		d = &delayed{timer: time.AfterFunc(wait, func() { s.release(pause) })}
		s.delayed[pause] = d
	}
	d.entries = append(d.entries, e)
}

func (s *scheduler) release(pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.delayed[pause]; d != nil {
		delete(s.delayed, pause)
		s.start(d.entries...)
	}
}

// expedite shortens the delays of the watches that are backing off. It is called when the watch fan-out seems to be back after an
// outage.
func (s *scheduler) expedite() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for pause, d := range s.delayed {
		if pause > herdSpread && d.timer.Stop() {
			d.timer.Reset(rand.N(herdSpread))
		}
	}
}

// start queues entries for the next call of s.ask, and starts the goroutine that makes those calls if necessary. s.mu must be
// locked.
func (s *scheduler) start(entries ...entry) {
	s.due = append(s.due, entries...)
	if !s.running {
		s.running = true
		go s.run()
	}
}

// run calls s.ask until no entry is due. Entries that become due during one call are passed together to the next call.
func (s *scheduler) run() {
	for {
		s.mu.Lock()
		due := s.due
		s.due, s.running = nil, len(due) > 0
		s.mu.Unlock()
		if len(due) == 0 {
			return
		}
		s.ask(due)
	}
}
