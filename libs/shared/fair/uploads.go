package fair

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// SlowUpload is how long a request that is still being read from its socket can delay other requests.
const SlowUpload = time.Second

// promptUpload is how long a request that is still being read can delay others while there is spare memory for it: see WithSpare.
const promptUpload = 50 * time.Millisecond

// Uploads bounds the bytes of large requests, from before they are read from the socket until they are answered. A request that
// has been admitted holds an upload slot, and counts toward the limit. Requests without a slot are not read, so they wait in
// their clients. No single sender can use up the limit.
type Uploads struct {
	gate  *Gate
	bytes int64
	spare atomic.Int64 // the memory left for slow requests that have given up their upload slots
	slow  atomic.Int64 // how many requests were still being read after SlowUpload
}

// NewUploads returns a limit that admits requests while fewer than bytes are in progress.
func NewUploads(bytes int64) *Uploads {
	fits := func(own, all, n int64) bool { return all < bytes && WithinShare(own+n, bytes-own-n) }
	return &Uploads{gate: NewGate(fits), bytes: bytes}
}

// WithSpare lets requests that are still being read after promptUpload give up their upload slots, so that other requests are
// admitted. The sizes of those slow requests may add up to bytes. There must be memory for that total, because they can all
// finish arriving at once.
func (u *Uploads) WithSpare(bytes int64) *Uploads {
	u.spare.Store(bytes)
	return u
}

// weight returns the bytes that a request is charged. It is capped, so that even the largest request leaves room for others.
func (u *Uploads) weight(size int) int64 { return min(int64(size), u.bytes/2) }

// Upload is a large request that Uploads has admitted.
type Upload struct {
	uploads *Uploads
	sender  Sender

	mu      sync.Mutex
	slow    *time.Timer
	held    int64
	spare   int64 // taken from Uploads.spare
	arrived bool
}

// Begin waits until a request of a positive size may be read. It returns nil if ctx ends first. If reading takes longer than
// SlowUpload, the request stops counting toward the limit until Arrived is called.
func (u *Uploads) Begin(ctx context.Context, s Sender, size int) *Upload {
	p := &Upload{uploads: u, sender: s, held: u.weight(size)}
	if !u.gate.Enter(ctx, s, p.held) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlessArrived(promptUpload, func() { p.useSpare(int64(size)) })
	return p
}

// unlessArrived calls f after d, unless the request has arrived by then. The caller must hold p.mu, and f runs with p.mu held.
func (p *Upload) unlessArrived(d time.Duration, f func()) {
	p.slow = time.AfterFunc(d, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.arrived {
			f()
		}
	})
}

// useSpare releases a slow request's upload slot, and charges the request to the spare memory instead. If there is not enough
// spare memory, the request keeps its slot until SlowUpload has passed.
func (p *Upload) useSpare(size int64) {
	if p.uploads.spare.Add(-size) < 0 {
		p.uploads.spare.Add(size)
		p.unlessArrived(SlowUpload-promptUpload, p.expire)
		return
	}
	p.spare = size
	p.hold(0)
}

// expire takes the upload slot away from a request that is still being read after SlowUpload. The requests that have waited
// longest may have stalled too, so every second slot that is freed this way goes to the request at the end of the queue.
func (p *Upload) expire() {
	if p.uploads.slow.Add(1)%2 == 1 {
		p.uploads.gate.promoteLast()
	}
	p.hold(0)
}

// TryBegin is Begin without waiting.
func (u *Uploads) TryBegin(s Sender, size int) *Upload {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return u.Begin(ended, s, size)
}

// Arrived records that the request has been read. From now until End, it is charged for size.
func (p *Upload) Arrived(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slow.Stop()
	p.uploads.spare.Add(p.spare)
	p.arrived, p.spare = true, 0
	p.hold(p.uploads.weight(size))
}

// End releases the request's upload slot. It does nothing if p is nil.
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
