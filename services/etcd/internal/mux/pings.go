package mux

import (
	"io"
	"sync"
	"time"
)

// A grpc-go client estimates the best flow control window by sending a PING after each response, unless an earlier PING is still
// unacknowledged. That doubles the packets and system calls of small calls. So the gateway delays acknowledging these PINGs while
// the traffic is too low for the size of the window to matter.
const (
	// estimateAck is the frame that acknowledges a PING by which grpc-go estimates the flow control window. Keep-alive pings, and
	// the pings of other implementations, have other payloads.
	estimateAck = "\x00\x00\x08\x06\x01\x00\x00\x00\x00" + "\x02\x04\x10\x10\x09\x0e\x07\x07"
	// A delayed estimateAck is sent once ackAfterBytes of other frames have been written. That is early enough, because a client
	// enlarges its flow control window only if it receives 42 KiB in one round trip.
	ackAfterBytes = 16 << 10
	// ackDelayMax bounds the delay of an estimateAck. After half of that time, the acknowledgement is sent with the next frame.
	ackDelayMax = time.Second
)

// pingDelayer writes a server's HTTP/2 frames, and delays estimateAck.
type pingDelayer struct {
	out io.Writer

	mu       sync.Mutex
	frames   frameScanner
	answered time.Time   // when the last estimateAck was written
	bytes    int         // the bytes written since the last estimateAck
	heldAt   time.Time   // zero unless an estimateAck is being delayed, which implies frames.between()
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

// release writes the delayed estimateAck, and then p.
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
