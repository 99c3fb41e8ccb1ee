package natskv

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// writeBytes is the overhead that each write without a reply subject adds to service.Backlog.
	writeBytes = 256
	// lossReportPause is the least time between two log lines about lost writes.
	lossReportPause = 10 * time.Second
)

// plainWrites tracks the plain writes, which are those without a reply subject. Their publishers cannot be told of a refusal, so
// a refused write is lost. Therefore the node's NATS server pauses the publishers while many plain writes are unfinished, and
// failures are reported to the operator.
type plainWrites struct {
	unfinished, bytes atomic.Int64
	failed            wait.Signal

	mu sync.Mutex
	// lost and unconfirmed count the failures that are not logged yet.
	lost, unconfirmed int64
	lastError         error
}

// Backlog returns the bytes of the unfinished writes without a reply subject, for the flow control of the node's NATS server.
func (s *service) Backlog() int64 { return s.plain.bytes.Load() }

func (r *request) isPlainWrite() bool { return r.op == opWrite && r.reply == "" }

// countedUntil adds a write without a reply subject to the bytes that Backlog reports, and returns a wrapper of done that
// subtracts the write again. For other requests it returns done.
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

// countFailure counts a failed write without a reply subject as lost or unconfirmed. It is called for every request that fails. A
// write whose expected revision did not match is not counted.
func (r *request) countFailure(err error) {
	if !r.isPlainWrite() || jsapi.ErrorOf(err).Has(jsapi.WrongLastSequence) {
		return
	}
	r.plain.mu.Lock()
	defer r.plain.mu.Unlock()
	if e, ok := errors.AsType[*api.Error](err); ok && e.Kind.Unknown() {
		r.Metrics.unconfirmed.Inc()
		r.plain.unconfirmed++
	} else {
		r.Metrics.lost.Inc()
		r.plain.lost++
	}
	r.plain.lastError = err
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
	lost, unconfirmed, err := s.plain.lost, s.plain.unconfirmed, s.plain.lastError
	s.plain.lost, s.plain.unconfirmed = 0, 0
	s.plain.mu.Unlock()
	if lost+unconfirmed > 0 {
		s.Logger.Warn("KeyValue writes without a reply subject have failed or may have, and their publishers cannot be told", "lost", lost, "unconfirmed", unconfirmed, "error", err)
	}
}
