package transport

import (
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/retry"
)

const (
	// paceFactor is how many times as long as calls take of late an attempt is
	// waited for.
	paceFactor = 4
	// paceWeight: a call counts as one of so many.
	paceWeight = 8
)

// pace is how long calls take of late. Where all are slow, one that is unanswered
// was most likely not lost, and repeating it makes all of them slower.
type pace struct{ nanos atomic.Int64 }

// took counts a call. Of two at the same time one may be forgotten.
func (p *pace) took(d time.Duration) {
	was := p.nanos.Load()
	p.nanos.Store(was + (int64(d)-was)/paceWeight)
}

// tookAtLeast counts a call that ended without a reply. Its end does not show that calls have become faster.
func (p *pace) tookAtLeast(d time.Duration) {
	if int64(d) > p.nanos.Load() {
		p.took(d)
	}
}

// interval is the first repeat interval of a call.
func (p *pace) interval() time.Duration {
	return min(max(paceFactor*time.Duration(p.nanos.Load()), retry.Quick), retry.Slow)
}
