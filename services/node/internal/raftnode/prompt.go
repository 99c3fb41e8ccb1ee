package raftnode

import (
	"sync/atomic"
	"time"
)

// lateFor is how long a node counts as late after it took more than a check's period to apply an entry. Otherwise,
// a slow disk would delay the first event after each pause.
const lateFor = 10 * time.Second

// promptness tracks whether a node applies entries about as soon as they are committed. It needs no messages.
type promptness struct {
	ended atomic.Pointer[chan struct{}] // nil while the node is not prompt

	// Owned by the caller of check.
	commit    uint64 // at the last check
	lateUntil time.Time
}

// check is called periodically. following says that the node has a leader, and is not known to be behind it.
func (p *promptness) check(now time.Time, following bool, commit, applied uint64) {
	if applied < p.commit {
		p.lateUntil = now.Add(lateFor)
	}
	p.commit = commit
	switch prompt, ended := following && !now.Before(p.lateUntil), p.ended.Load(); {
	case prompt && ended == nil:
		p.ended.Store(new(make(chan struct{})))
	case !prompt && ended != nil:
		p.ended.Store(nil)
		close(*ended)
	}
}

// Prompt reports whether this node has events about as early as its leader. If so, ended is closed when that changes.
func (n *Node) Prompt() (ended <-chan struct{}, ok bool) {
	if c := n.promptness.ended.Load(); c != nil {
		return *c, true
	}
	return nil, false
}
