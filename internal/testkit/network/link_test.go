package network

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBurstOnALink(t *testing.T) {
	const packets, packetBytes = 10_000, 1250
	for name, c := range map[string]struct {
		link        Link
		least, most int // packets that arrive
		last        time.Duration
	}{
		"perfect": {Link{}, packets, packets, 0},
		"distant": {Link{RoundTrip: time.Second}, packets, packets, 500 * time.Millisecond},
		"lossy":   {Link{LossPercent: 20}, 7500, 8500, 0}, // over 12 standard deviations
		"narrow":  {Link{RoundTrip: 40 * time.Millisecond, BytesPerSecond: 10 * Mbit}, 101, 101, 121 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began, arrived := newPath(), time.Now(), 0
			p.setLink(c.link)
			for range packets {
				p.send(make([]byte, packetBytes))
			}
			close(p.inFlight)
			p.deliver(func([]byte) { arrived++ })
			if arrived < c.least || arrived > c.most || time.Since(began) != c.last || p.delivered.Load() != int64(arrived*packetBytes) {
				t.Errorf("%s: %d packets with %d bytes arrived in %v", name, arrived, p.delivered.Load(), time.Since(began))
			}
		})
	}
}
