package network

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Mbit is 1 Mbit/s in bytes per second.
const Mbit = 1_000_000 / 8

const (
	// backlogMax is the buffer of a narrow link. Like a router, it drops packets that would wait longer.
	backlogMax = 100 * time.Millisecond
	// packetsMax bounds the packets in flight in one direction. They take up to 24 MB.
	packetsMax = 1 << 14
)

// Link is the quality of the connection between two hosts. The zero value is a perfect link.
type Link struct {
	RoundTrip      time.Duration
	LossPercent    int // of the packets in each direction
	BytesPerSecond int // in each direction; 0 is unlimited
}

type packet struct {
	data    []byte
	arrival time.Time
}

// path is one direction of a link. It keeps the order of packets.
type path struct {
	inFlight  chan packet
	delivered atomic.Int64 // bytes

	mu        sync.Mutex
	link      Link
	busyUntil time.Time // when the backlog has been sent
}

func newPath() *path { return &path{inFlight: make(chan packet, packetsMax)} }

func (p *path) setLink(link Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link = link
}

// send queues or drops a packet. It never blocks.
func (p *path) send(data []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	backlog := max(0, p.busyUntil.Sub(now))
	if backlog > backlogMax || rand.IntN(100) < p.link.LossPercent {
		return
	}
	if p.link.BytesPerSecond > 0 {
		backlog += time.Duration(len(data)) * time.Second / time.Duration(p.link.BytesPerSecond)
	}
	p.busyUntil = now.Add(backlog)
	select {
	case p.inFlight <- packet{data, p.busyUntil.Add(p.link.RoundTrip / 2)}:
	default:
	}
}

// deliver passes each packet on when it is due.
func (p *path) deliver(receive func(data []byte)) {
	for next := range p.inFlight {
		time.Sleep(time.Until(next.arrival))
		p.delivered.Add(int64(len(next.data)))
		receive(next.data)
	}
}
