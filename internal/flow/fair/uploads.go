package fair

import (
	"context"
	"sync"
	"time"
)

// SlowUpload is how long a request that is still arriving can delay others.
const SlowUpload = time.Second

// Uploads bounds the bytes of large requests from before they are read until they are answered. The
// others wait in their clients. No single sender can fill it.
type Uploads struct {
	gate  *Gate
	bytes int64
}

// NewUploads returns a limit that admits requests while fewer than bytes are in progress.
func NewUploads(bytes int64) *Uploads {
	fits := func(own, all, n int64) bool { return all < bytes && WithinShare(own+n, bytes-own-n) }
	return &Uploads{NewGate(fits), bytes}
}

// weight is what a request counts. Even the largest leaves room for others.
func (u *Uploads) weight(size int) int64 { return min(int64(size), u.bytes/2) }

// Upload is a request that has its turn.
type Upload struct {
	uploads *Uploads
	sender  Sender
	slow    *time.Timer

	mu      sync.Mutex
	held    int64
	arrived bool
}

// Begin waits until a request of a positive size may be read. It returns nil if ctx ends first. After
// SlowUpload, the request does not count until it has arrived.
func (u *Uploads) Begin(ctx context.Context, s Sender, size int) *Upload {
	p := &Upload{uploads: u, sender: s, held: u.weight(size)}
	if !u.gate.Enter(ctx, s, p.held) {
		return nil
	}
	p.slow = time.AfterFunc(SlowUpload, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.arrived {
			p.hold(0)
		}
	})
	return p
}

// TryBegin is Begin without waiting.
func (u *Uploads) TryBegin(s Sender, size int) *Upload {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return u.Begin(ended, s, size)
}

// Arrived makes a request that has been read count with this size until End.
func (p *Upload) Arrived(size int) {
	p.slow.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.arrived = true
	p.hold(p.uploads.weight(size))
}

// End ends the turn. It does nothing if p is nil.
func (p *Upload) End() {
	if p != nil {
		p.Arrived(0)
	}
}

func (p *Upload) hold(n int64) {
	if n != p.held {
		p.uploads.gate.add(p.sender, n-p.held)
		p.held = n
	}
}
