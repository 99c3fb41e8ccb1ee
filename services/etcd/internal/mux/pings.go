package mux

import (
	"io"
	"sync"
	"time"
)

// A grpc-go client estimates the best flow control window by sending a PING after each response, unless an earlier PING is still
// unacknowledged. That doubles the packets and system calls of small calls. So the gateway delays the acknowledgement while the
// traffic is too low for the window to matter.
const (
	// estimateAck is the frame that acknowledges such a PING. Keep-alive pings, and the pings of other implementations, have
	// other payloads.
	estimateAck = "\x00\x00\x08\x06\x01\x00\x00\x00\x00" + "\x02\x04\x10\x10\x09\x0e\x07\x07"
	// The delay ends once ackAfterBytes of other frames have been written. A client enlarges its window only if it receives 42
	// KiB in one round trip.
	ackAfterBytes = 16 << 10
	// ackDelayMax bounds the delay. After half of it, the answer goes out with the next frame.
	ackDelayMax = time.Second
)

// pingDelayer writes a server's HTTP/2 frames, and delays estimateAck.
type pingDelayer struct {
	out io.Writer

	mu       sync.Mutex
	frames   frameScanner
	answered time.Time   // when the last answer was written
	bytes    int         // written since then
	heldAt   time.Time   // zero unless an answer is delayed, which implies frames.between()
	timer    *time.Timer // ends the delay on a silent connection
}

func (d *pingDelayer) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	isAck, held := d.frames.between() && string(p) == estimateAck, !d.heldAt.IsZero()
	d.frames.scan(p)
	d.bytes += len(p)
	switch small := d.bytes < ackAfterBytes; {
	case held && (isAck || !small || !d.frames.between() || time.Since(d.heldAt) >= ackDelayMax/2):
		return d.release(p)
	case isAck && small && time.Since(d.answered) < ackDelayMax: // with rarer calls, a delay would save nothing
		d.heldAt, d.timer = time.Now(), time.AfterFunc(ackDelayMax, d.expire)
		return len(p), nil
	case isAck:
		d.answered, d.bytes = time.Now(), 0
	}
	return d.out.Write(p)
}

// release writes the delayed answer, and then p.
func (d *pingDelayer) release(p []byte) (int, error) {
	d.timer.Stop()
	d.heldAt, d.answered, d.bytes = time.Time{}, time.Now(), len(p)
	n, err := d.out.Write(append([]byte(estimateAck), p...))
	return max(0, n-len(estimateAck)), err
}

func (d *pingDelayer) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.heldAt.IsZero() {
		_, _ = d.release(nil) // the server's next read or write fails too
	}
}
