package audit

import (
	"sync"
	"time"
)

const (
	// pollInterval is how often a client that keeps polling the same range is recorded.
	pollInterval = time.Minute
	// pollsMax bounds the polls that are remembered in one interval. A poll that cannot be remembered is written to the audit log
	// every time.
	pollsMax = 1024
)

// repeatedPoll identifies who follows the events of which range.
type repeatedPoll struct{ Principal, Key, End string }

// repeatedPolls limits how often long polls for events are written to the audit log, because one client can make hundreds of them a
// second. The zero value is ready for use.
type repeatedPolls struct {
	mu    sync.Mutex
	since time.Time
	seen  map[repeatedPoll]bool
}

// Due reports whether a poll should be written to the audit log: whether no poll with the same principal and range is remembered
// from the current pollInterval.
func (p *repeatedPolls) Due(poll repeatedPoll, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen == nil || now.Sub(p.since) >= pollInterval {
		p.since, p.seen = now, map[repeatedPoll]bool{}
	}
	due := !p.seen[poll]
	if len(p.seen) < pollsMax {
		p.seen[poll] = true
	}
	return due
}
