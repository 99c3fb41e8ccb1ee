// Package latency measures how fast each voter would be as the leader.
//
// A leader cannot tell from its own measurements whether only it is slow or all nodes are. So every voter measures its disk and
// its round trips to all other voters, and reports the result to them. The round trips pass through the consensus loops of both
// nodes, so a lack of CPU lengthens them too.
//
// Times and durations are in nanoseconds. Only availability depends on the results.
package latency

import (
	"cmp"
	"slices"
	"time"
)

// Interval is the mean time between two calls of Monitor.CloseInterval. The actual times should be random. Otherwise the
// measurements could always miss the periodic pauses of a node whose CPU is throttled.
const Interval = int64(500 * time.Millisecond)

// A leader does more work than its followers, so its measurements include queueing delay that any other leader would have too.
// Monitor.Unloaded discounts that delay: queueingPerRequest for each request per second, and queueingPerByte for each byte per
// second, up to queueingMax.
const (
	queueingPerRequest = int64(50 * time.Microsecond)
	queueingPerByte    = int64(time.Microsecond)
	queueingMax        = int64(150 * time.Millisecond)
)

// Estimate has the medians of a voter's latencies over the last seconds. A field is 0 while it is unknown.
type Estimate struct {
	// Sync is the duration of a durable write to the voter's log.
	Sync int64
	// RoundTrip is the round-trip time within which the voter reaches a quorum.
	RoundTrip int64
	// Distance is like RoundTrip, but uses the shortest recent round trip to each peer instead of the median.
	Distance int64
}

// Monitor has one node's measurements, and the reports of its peers.
type Monitor struct {
	peers    map[uint64]*peer // the other voters
	syncs    window
	lastSync int64
	// load is the queueing delay that is attributed to the requests of each recent interval. The current interval is first.
	load [windowSize + 1]int64
}

type peer struct {
	roundTrips window
	newest     report
	heard      int64 // when the report in newest arrived; 0 if the peer is silent
}

// SetVoters sets the ids of this node and of all voters. It keeps the measurements of the peers that remain voters.
func (m *Monitor) SetVoters(self uint64, voters []uint64) {
	peers := map[uint64]*peer{}
	for _, id := range voters {
		peers[id] = cmp.Or(m.peers[id], &peer{})
	}
	delete(peers, self)
	m.peers = peers
}

// Forget drops what is known about a peer.
func (m *Monitor) Forget(id uint64) {
	if p := m.peers[id]; p != nil {
		*p = peer{}
	}
}

// Synced records the duration of a durable write.
func (m *Monitor) Synced(took int64) {
	m.syncs.observe(took)
	m.lastSync = took
}

// Syncing records that a durable write has been in progress for age nanoseconds. It counts as a sample once it has lasted for a
// whole Interval.
func (m *Monitor) Syncing(age int64) {
	if age >= Interval {
		m.Synced(max(age, m.lastSync))
	}
}

// Request adds a request of the given size to this node's load.
func (m *Monitor) Request(bytes int) { m.load[0] += queueingPerRequest + int64(bytes)*queueingPerByte }

// CloseInterval turns the measurements since the last call into samples, and forgets the peers that have not reported since
// heardSince. It reports whether the interval had a measurement of the disk.
func (m *Monitor) CloseInterval(heardSince int64) bool {
	for id, p := range m.peers {
		if p.heard < heardSince {
			m.Forget(id)
		}
		p.roundTrips.closeInterval()
	}
	copy(m.load[1:], m.load[:])
	m.load[0] = 0
	return m.syncs.closeInterval()
}

// Report returns the encoded report to send to a peer.
func (m *Monitor) Report(to uint64, now int64) []byte {
	r := report{Sent: now, LastSync: m.lastSync, Estimate: m.Own()}
	if p := m.peers[to]; p != nil && p.heard != 0 {
		r.Echo = p.newest.Sent + now - p.heard
	}
	return r.encode()
}

// Receive takes a peer's report. It ignores one that is malformed or does not come from a voter.
func (m *Monitor) Receive(from uint64, data []byte, now int64) {
	p := m.peers[from]
	r, ok := decode(data)
	if !ok || p == nil {
		return
	}
	p.newest, p.heard = r, now
	if r.Echo != 0 {
		p.roundTrips.observe(now - r.Echo)
	}
}

// Of returns a peer's estimate.
func (m *Monitor) Of(id uint64) Estimate {
	if p := m.peers[id]; p != nil {
		return p.newest.Estimate
	}
	return Estimate{}
}

// Own returns this node's estimate.
func (m *Monitor) Own() Estimate { return m.estimate(0) }

// Unloaded returns this node's estimate without the delay that its load may have caused.
func (m *Monitor) Unloaded() Estimate {
	return m.estimate(min(slices.Max(m.load[:])*(int64(time.Second)/Interval), queueingMax))
}

func (m *Monitor) estimate(queueing int64) Estimate {
	return Estimate{
		Sync:      m.syncs.median(queueing),
		RoundTrip: m.quorum(0, func(p *peer) int64 { return p.roundTrips.median(queueing) }),
		Distance:  m.quorum(0, func(p *peer) int64 { return p.roundTrips.shortest() }),
	}
}

// Commit returns how long a quorum needs to sync and acknowledge something that this node sends now,
// or 0 if that is unknown.
func (m *Monitor) Commit() int64 {
	return m.quorum(m.lastSync, func(p *peer) int64 { return p.roundTrips.shortest() + p.newest.LastSync })
}

// quorum returns the longest duration within the fastest majority of the voters. own is this node's duration. A peer whose
// duration is 0 counts as unknown, and the result is 0 if the durations of a majority are not known.
func (m *Monitor) quorum(own int64, duration func(*peer) int64) int64 {
	known := []int64{own}
	for _, p := range m.peers {
		if d := duration(p); d > 0 {
			known = append(known, d)
		}
	}
	majority := (len(m.peers)+1)/2 + 1
	if len(known) < majority {
		return 0
	}
	slices.Sort(known)
	return known[majority-1]
}

// RoundTrip has the round trips to a peer over the last seconds. Median is 0 while it is unknown.
type RoundTrip struct{ Median, Shortest int64 }

// RoundTrips returns the round trips to the other voters.
func (m *Monitor) RoundTrips() map[uint64]RoundTrip {
	all := map[uint64]RoundTrip{}
	for id, p := range m.peers {
		all[id] = RoundTrip{p.roundTrips.median(0), p.roundTrips.shortest()}
	}
	return all
}
