package transport

import (
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	// A call waits paceFactor times the average duration of recent calls before its first retry.
	paceFactor = 4
	// paceWeight sets the moving average: each new call has a weight of 1/paceWeight.
	paceWeight = 8
)

// pace is the moving average of the duration of calls, which sets the delay before a retry. When all calls are slow, an
// unanswered request was most likely not lost, and repeating it would make all calls slower.
type pace struct{ nanos atomic.Int64 }

// took adds a call's duration to the average. One of two concurrent updates may be lost, which is harmless.
func (p *pace) took(d time.Duration) {
	was := p.nanos.Load()
	p.nanos.Store(was + (int64(d)-was)/paceWeight)
}

// tookAtLeast records a call that ended without a reply. Its duration is only a lower bound, so it can raise the average but not
// lower it.
func (p *pace) tookAtLeast(d time.Duration) {
	if int64(d) > p.nanos.Load() {
		p.took(d)
	}
}

// interval returns how long a call waits before its first retry.
func (p *pace) interval() time.Duration {
	return min(max(paceFactor*time.Duration(p.nanos.Load()), retry.Quick), retry.Slow)
}
