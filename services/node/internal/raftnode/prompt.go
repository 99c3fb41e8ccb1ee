package raftnode

import (
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
)

const (
	// lateFor is how long Node.Prompt keeps reporting false after the node was slow to apply an entry. Otherwise, a node with a
	// slow disk would count as prompt whenever it is idle, and would delay the first event after each pause.
	lateFor = 10 * time.Second
	// leaderSilenceMax is how long a follower may hear nothing from the leader and still count as prompt. It is two default
	// heartbeat intervals, whatever the configured election timeout is.
	leaderSilenceMax = timing.DefaultElection / 2
	// lagSampleEvery is the interval of a lagSampler's reads while they are fast.
	lagSampleEvery = 2 * time.Second
	// sampleSlack is how much longer than usual a lagSampler's read may take.
	sampleSlack = 50 * time.Millisecond
)

// promptness tracks whether a node applies entries about as soon as they are committed.
type promptness struct {
	ended atomic.Pointer[chan struct{}] // closed when the node stops being prompt; nil while it is not prompt
	asked atomic.Bool                   // Prompt was called since the last check
	// backlog is set if the last call of check found entries that were already committed at the previous call, but are still not
	// applied.
	backlog atomic.Bool

	// Owned by the caller of check.
	commit    uint64 // the commit index at the last check
	lateUntil time.Time
	sampler   lagSampler
}

// checkPromptness updates the result of Prompt, and is called periodically. usual is how long a linearizable read may take on a
// healthy node.
func (n *Node) checkPromptness(usual time.Duration) {
	p, now, role, commit := &n.promptness, time.Now(), n.Role(), n.commit.Load()
	following := role.Leader != 0 && !n.Behind()
	silent := following && !role.Leading && time.Duration(n.Now()-n.leaderHeard.Load()) > leaderSilenceMax
	if p.sampler.lags(now, usual+sampleSlack) || silent {
		p.lateUntil = now.Add(lateFor)
	}
	if p.asked.Swap(false) && following && commit != p.commit && p.sampler.due(now) {
		took := p.sampler.begin(now)
		n.Read(probe(func(error) { took <- time.Since(now) }), n.Now()+int64(n.opts.Timing.LeaderWait()+usual))
	}
	p.check(now, following, commit, n.State().Index)
}

// check decides whether the node applies entries promptly, and is called periodically. following says that the node has a leader,
// and is not known to be behind it.
func (p *promptness) check(now time.Time, following bool, commit, applied uint64) {
	backlog := applied < p.commit
	p.backlog.Store(backlog)
	if backlog {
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

// Prompt reports whether this node applies entries, and so has their events, about as early as the leader does. If so, ended is
// closed when that is no longer true.
func (n *Node) Prompt() (ended <-chan struct{}, ok bool) {
	n.promptness.asked.Store(true)
	if c := n.promptness.ended.Load(); c != nil {
		return *c, true
	}
	return nil, false
}

// lagSampler measures the duration of linearizable reads, one read at a time. These reads reveal lag that the node's own commit
// index does not show: entries that wait on a congested link, and a steady delay that is shorter than the interval between calls
// of checkPromptness.
type lagSampler struct {
	began time.Time
	took  chan time.Duration // nil unless a read is under way
	slow  int                // consecutive checks that found a slow read
}

func (s *lagSampler) due(now time.Time) bool {
	return s.took == nil && (s.slow == 1 || now.Sub(s.began) >= lagSampleEvery)
}

// begin returns the channel for the duration of a read that begins now.
func (s *lagSampler) begin(now time.Time) chan<- time.Duration {
	s.began, s.took = now, make(chan time.Duration, 1)
	return s.took
}

// lags reports whether the sampled reads exceed limit. A single slow read is tolerated if it ends before the next check.
func (s *lagSampler) lags(now time.Time, limit time.Duration) bool {
	select {
	case took := <-s.took:
		s.took = nil
		if took <= limit {
			s.slow = 0
			return false
		}
	default:
		if s.took == nil || now.Sub(s.began) <= limit {
			return false
		}
	}
	s.slow++
	return s.slow > 1
}
