package audit

import (
	"log/slog"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
)

// slowLinesPerSecond limits the rate of the log. When every request fails, a few lines are enough to show why.
const slowLinesPerSecond = 10

// SlowLog logs requests that take long or fail with a server error, without their keys. A nil
// SlowLog logs nothing.
type SlowLog struct {
	log       *slog.Logger
	threshold time.Duration
	users     func() *auth.View

	mu      sync.Mutex
	since   time.Time // the start of the current second
	lines   int       // the lines written in the current second
	skipped int       // the requests that were not logged since the last line
}

// NewSlowLog returns a log of the requests that take longer than threshold. It returns nil, which logs nothing, if threshold is 0.
func NewSlowLog(threshold time.Duration, users func() *auth.View, log *slog.Logger) *SlowLog {
	if threshold <= 0 {
		return nil
	}
	return &SlowLog{log: log, threshold: threshold, users: users}
}

// Answered logs the request if it was slow or failed.
func (s *SlowLog) Answered(r *Request, took time.Duration, err error) {
	if s == nil || (took <= s.threshold && err == nil) {
		return
	}
	kind := api.KindOf(err)
	failed := (kind.Retryable() && !r.waitsToJoin(kind)) || kind == api.KindInternal || kind == api.KindNoSpace
	if (!failed && took-r.wait() <= s.threshold) || !r.fromClient() {
		return
	}
	skipped, ok := s.allow(r.Began.Add(took))
	if !ok {
		return
	}
	what, outcome := "slow request", "ok"
	if err != nil {
		outcome = string(kind)
	}
	line := []any{"operation", r.Endpoint, "outcome", outcome, "took", took.Round(time.Microsecond), "id", r.id()}
	if who := r.principal(); who != auth.Anonymous {
		line = append(line, "principal", s.users().Name(who))
	}
	if trace := r.trace(); trace != "" {
		line = append(line, api.HeaderTrace, trace)
	}
	if failed {
		what, line = "a request failed", append(line, "error", err)
	}
	if skipped > 0 {
		line = append(line, "notLogged", skipped)
	}
	s.log.Warn(what, line...)
}

// allow applies the rate limit, and returns how many lines it suppressed before this one.
func (s *SlowLog) allow(now time.Time) (skipped int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.since) >= time.Second {
		s.since, s.lines = now, 0
	}
	if s.lines == slowLinesPerSecond {
		s.skipped++
		return 0, false
	}
	s.lines++
	skipped, s.skipped = s.skipped, 0
	return skipped, true
}
