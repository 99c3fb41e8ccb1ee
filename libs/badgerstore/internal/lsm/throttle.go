package lsm

import "time"

// A checkpoint's flush pauses after each slice of its work. In one piece, it would keep up to two
// processors from requests for tens of milliseconds. A slice takes about a quarter of a pause.
const (
	memtableSlice = 128 // writes
	tableSlice    = 512
	slicePause    = time.Millisecond
)

// flushThrottled is Flush for a caller that can wait.
func (s *State) flushThrottled() error {
	s.pending.handing.Lock()
	defer s.pending.handing.Unlock()
	return s.fail(s.pending.flushLocked(s.db, func() {
		if !s.pending.urgent() {
			time.Sleep(slicePause)
		}
	}))
}

// urgent reports whether the next flush waits for the one in progress.
func (p *pending) urgent() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.flushes.Load() > 0 || p.young.full()
}

func noPause() {}
