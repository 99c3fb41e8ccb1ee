package lsm

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// flushSlice is the number of writes after which a checkpoint's flush may pause. In one piece, it
// would keep up to two processors from requests for tens of milliseconds.
const flushSlice = 128

// flushThrottled is Flush for a caller that can wait.
func (s *State) flushThrottled() error {
	s.pending.handing.Lock()
	defer s.pending.handing.Unlock()
	return s.fail(s.pending.flushLocked(s.db, wait.Unhurried.Pacer(func(pause time.Duration) {
		// The pause ends as soon as a writer waits for this flush.
		ctx, cancel := context.WithTimeout(context.Background(), pause)
		defer cancel()
		wait.Until(ctx, s.pending.urgent)
	})))
}

// urgent reports whether the next flush waits for the one in progress.
func (p *pending) urgent() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.flushes.Load() > 0 || p.full()
}

func noPause() {}
