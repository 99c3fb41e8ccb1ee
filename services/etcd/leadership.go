package etcd

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

const (
	// leaderFresh is how long a leader that was seen is taken to be there, and
	// leaderlessFresh how long none: elections are short.
	leaderFresh     = 500 * time.Millisecond
	leaderlessFresh = 100 * time.Millisecond
	// Streams that want a leader end when so many looks in a row found none:
	// etcd's three election timeouts.
	leaderMissesMax = 3
)

// leadership knows whether the store has a leader. All who want to know
// share a question or two a second, and while nobody does none is asked.
type leadership struct {
	store       *upstream.Store
	partitioned func() bool // Config.Partitioned

	mu    sync.Mutex                // held while the store is asked: who comes meanwhile gets the same answer
	until time.Time                 // when the answer is too old
	lost  atomic.Pointer[time.Time] // when the leader was first missed; nil while there is one
}

func (l *leadership) present() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().After(l.until) {
		fresh := leaderlessFresh
		if l.ask() {
			fresh = leaderFresh
			l.lost.Store(nil)
		} else {
			l.lost.CompareAndSwap(nil, new(time.Now()))
		}
		l.until = time.Now().Add(fresh)
	}
	return !l.missing()
}

// missing reports whether the last check found no leader.
func (l *leadership) missing() bool { return l.lost.Load() != nil }

// await reports whether there is a leader, and waits for one until it has been missing for
// grace. So a node that stays partitioned refuses calls at once. The wait takes at most half
// of the caller's time: the rest is for trying another endpoint.
func (l *leadership) await(ctx context.Context, grace time.Duration) bool {
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2)
	}
	for !l.present() {
		lost := l.lost.Load()
		if lost == nil {
			break
		}
		left := grace - time.Since(*lost)
		if left <= 0 {
			return false
		}
		if !wait.Sleep(ctx, min(left, leaderlessFresh)) {
			return false
		}
	}
	return true
}

// ask asks any node and, if that one knows no leader, the others: it may be cut
// off. A store that does not answer has no leader for the clients of this gateway.
// A gateway inside a node cannot move to another, so only its own node counts, as in etcd.
func (l *leadership) ask() bool {
	ctx, cancel := context.WithTimeout(context.Background(), l.store.Timing.Survey())
	defer cancel()
	first, err := l.store.Status(ctx, "")
	if err != nil || first.Leader != "" {
		return err == nil
	}
	if l.store.Client.Conn().Opts.InProcessServer != nil {
		return false
	}
	return slices.ContainsFunc(l.store.Others(ctx, first), func(n *kvpb.StatusResponse) bool { return n.Leader != "" })
}
