package peer

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Link is what a node has measured of its connection to a member.
type Link struct {
	SentBytes, ReceivedBytes uint64 // the bytes of Raft messages
	// Failures counts the probes that the member did not answer while it was unreachable.
	Failures   uint64
	RoundTrips Histogram // the round-trip times of probes
}

// Histogram counts durations in the buckets of RoundTripBounds.
type Histogram struct {
	Count   uint64
	Seconds float64                      // the sum
	AtMost  [len(RoundTripBounds)]uint64 // cumulative
}

// RoundTripBounds are the upper bounds of a Histogram's buckets, in seconds.
var RoundTripBounds = [...]float64{.0001, .0002, .0004, .0008, .0016, .0032, .0064, .0128, .0256, .0512, .1024, .2048, .4096}

// linkCounters are the measurements of one peer.
type linkCounters struct {
	sent, received, failures atomic.Uint64
	last                     atomic.Int64 // the newest round trip, in nanoseconds

	mu         sync.Mutex
	roundTrips Histogram
}

func (c *linkCounters) roundTrip(took time.Duration) {
	c.last.Store(int64(took))
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.roundTrips
	h.Count++
	h.Seconds += took.Seconds()
	for i, _ := slices.BinarySearch(RoundTripBounds[:], took.Seconds()); i < len(h.AtMost); i++ {
		h.AtMost[i]++
	}
}

func (c *linkCounters) lastRoundTrip() time.Duration { return time.Duration(c.last.Load()) }

// measuredProbe sends a periodic probe and records its round trip. It waits as long as the route waits for a PONG, so several
// probes may be in progress.
func (b *Bus) measuredProbe(p *peer) {
	began := time.Now()
	result := b.probe(p, b.cfg.timing().RoutePing())
	if result == probeAnswered {
		p.link.roundTrip(time.Since(began))
	} else if !b.Reachable(p.id) {
		p.link.failures.Add(1)
	}
	if result == probeNobody {
		p.link.last.Store(0)
		p.trigger.Notify()
	}
}

// CallTimeout is how long to wait for the answer to a request that a peer answers at once. It
// grows with the peer's round trip.
func (b *Bus) CallTimeout(id uint64) time.Duration {
	timeout := b.cfg.timing().PeerCall()
	if p := b.peer(id); p != nil {
		timeout += 2 * p.link.lastRoundTrip()
	}
	return timeout
}

// Link returns the measurements for a peer since it was added.
func (b *Bus) Link(id uint64) (l Link, ok bool) {
	p := b.peer(id)
	if p == nil {
		return l, false
	}
	c := &p.link
	c.mu.Lock()
	defer c.mu.Unlock()
	return Link{c.sent.Load(), c.received.Load(), c.failures.Load(), c.roundTrips}, true
}
