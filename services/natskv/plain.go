package natskv

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
)

const (
	// writeBytes is the overhead of a write in the backlog.
	writeBytes = 256
	// lossReportPause is the least time between two log lines about lost writes.
	lossReportPause = 10 * time.Second
)

// plainWrites tracks the writes without a reply subject. Those cannot be refused, only lost. So the node's NATS
// server pauses their publishers while many are unfinished, and their failures are reported to the operator.
type plainWrites struct {
	unfinished, bytes atomic.Int64
	failed            wait.Signal

	mu         sync.Mutex
	unreported int64
	lastError  error
}

// Backlog returns the bytes of unfinished plain writes, for the flow control of the node's NATS server.
func (s *service) Backlog() int64 { return s.plain.bytes.Load() }

func (r *request) isPlainWrite() bool { return r.op == opWrite && r.reply == "" }

// countedUntil adds a plain write to the backlog, until it is done.
func (r *request) countedUntil(done func(*nats.Msg, error), bytes int) func(*nats.Msg, error) {
	if !r.isPlainWrite() {
		return done
	}
	r.plain.unfinished.Add(1)
	r.plain.bytes.Add(int64(bytes + writeBytes))
	return func(reply *nats.Msg, err error) {
		r.plain.unfinished.Add(-1)
		r.plain.bytes.Add(-int64(bytes + writeBytes))
		done(reply, err)
	}
}

// countLoss is called for every request that fails. A write whose own condition was false is no loss.
func (r *request) countLoss(e *jsapi.Error) {
	if !r.isPlainWrite() || e.Has(jsapi.WrongLastSequence) {
		return
	}
	r.Metrics.lost.Inc()
	r.plain.mu.Lock()
	defer r.plain.mu.Unlock()
	r.plain.unreported++
	r.plain.lastError = e
	r.plain.failed.Notify()
}

// reportLosses logs lost writes until ctx ends.
func (s *service) reportLosses(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-s.plain.failed:
			s.logLosses()
			wait.Sleep(ctx, lossReportPause)
		case <-ctx.Done():
		}
	}
	s.logLosses()
	if n := s.plain.unfinished.Load(); n > 0 {
		s.Logger.Warn("stopping with unfinished KeyValue writes without a reply subject; they may be lost", "writes", n)
	}
}

func (s *service) logLosses() {
	s.plain.mu.Lock()
	n, err := s.plain.unreported, s.plain.lastError
	s.plain.unreported = 0
	s.plain.mu.Unlock()
	if n > 0 {
		s.Logger.Warn("KeyValue writes without a reply subject have failed, and their publishers cannot be told", "writes", n, "error", err)
	}
}
