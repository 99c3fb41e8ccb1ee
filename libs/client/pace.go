package client

import (
	"context"
	"sync/atomic"
	"time"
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

// patience is how long the first attempt of a call is waited for.
func (p *pace) patience() time.Duration {
	return min(max(paceFactor*time.Duration(p.nanos.Load()), quickAttempt), slowAttempt)
}

// left is how long an attempt that should take as long as patience is waited for.
func left(ctx context.Context, patience time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok && time.Until(end) < patience-time.Millisecond {
		return time.Until(end)
	}
	return patience
}

var quickWait = []string{quickAttempt.String()}

// waitHeader tells the server how long an attempt is waited for.
func waitHeader(patience time.Duration) []string {
	if patience == quickAttempt { // nearly always
		return quickWait
	}
	return []string{max(patience, time.Millisecond).Round(time.Millisecond).String()}
}
