package client

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/retry"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
)

const (
	// herdSpread is the time over which clients spread their requests after an event that
	// makes all of them ask, such as a new epoch.
	herdSpread = 200 * time.Millisecond
	// After an answer that did not help, a watch waits retry.FirstPause, and after a failure
	// failedPause. The pause doubles up to longestPause, or up to longestOverloadedPause
	// while the fan-out is overloaded. It is jittered.
	failedPause            = 32 * retry.FirstPause
	longestPause           = 256 * retry.FirstPause
	longestOverloadedPause = 1024 * retry.FirstPause
)

// scheduleSlot is a watch's place in the scheduler. The watch's lock guards it.
type scheduleSlot struct {
	ticket  int           // of its valid entry in the scheduler
	waiting bool          // there is one
	herd    bool          // it waits only because others ask too
	busy    bool          // its question has been sent
	pause   time.Duration // before the next question; 0 after an answer that helped
	failed  bool
}

// backOff lengthens the pause. err is nil after an answer that did not help.
func (a *scheduleSlot) backOff(err error) {
	least, most := retry.FirstPause, longestPause
	if err != nil {
		least = failedPause
	}
	// A rate limit, which sets RetryAfter, saves up only one second: a longer pause wastes the rest.
	if e, ok := asError(err); ok && e.Kind == api.KindOverloaded && e.RetryAfter == 0 {
		most = longestOverloadedPause
	}
	a.pause = min(max(2*a.pause, least), most)
}

// scheduler decides when the watches of a client ask for what they have missed. Watches
// that have to wait equally long share a timer, and one request is in flight at a time, so
// that the number of requests follows the connections and not the watches
// (docs/internals/decisions/0038-catch-up-per-connection.md).
type scheduler struct {
	ask func([]entry) // on one goroutine at a time

	mu      sync.Mutex // after that of a Watcher
	delayed map[time.Duration]*delayed
	due     []entry
	running bool
}

// entry is a watch that has a question, unless its ticket has changed since.
type entry struct {
	w      *Watcher
	ticket int
}

type delayed struct {
	timer   *time.Timer
	entries []entry
}

// add has a watch ask after at most a pause.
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

// expedite shortens the long pauses: the fan-out is back.
func (s *scheduler) expedite() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for pause, d := range s.delayed {
		if pause > herdSpread && d.timer.Stop() {
			d.timer.Reset(rand.N(herdSpread))
		}
	}
}

// start makes entries due. s.mu is locked.
func (s *scheduler) start(entries ...entry) {
	s.due = append(s.due, entries...)
	if !s.running {
		s.running = true
		go s.run()
	}
}

// run asks until nothing is due. What becomes due during a request shares the next.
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
