package replica

import (
	"cmp"
	"slices"
	"time"
)

// The files latency*.go measure how fast each voter would be as the leader.
//
// A leader cannot tell from its own measurements whether only it is slow or all nodes are. So every voter measures its disk and
// its round trips to all other voters, and reports the result to them. The round trips pass through the consensus loops of both
// nodes, so a lack of CPU lengthens them too.
//
// Times and durations are in nanoseconds. Only availability depends on the results.

// latencyInterval is the mean time between two calls of latencyMonitor.CloseInterval. The actual times should be random. Otherwise the
// measurements could always miss the periodic pauses of a node whose CPU is throttled.
const latencyInterval = int64(500 * time.Millisecond)

// A leader does more work than its followers, so its measurements include queueing delay that any other leader would have too.
// latencyMonitor.Unloaded discounts that delay: queueingPerRequest for each request per second, and queueingPerByte for each byte per
// second, up to queueingMax.
const (
	queueingPerRequest = int64(50 * time.Microsecond)
	queueingPerByte    = int64(time.Microsecond)
	queueingMax        = int64(150 * time.Millisecond)
)

// latencyEstimate has the medians of a voter's latencies over the last seconds. A field is 0 while it is unknown.
type latencyEstimate struct {
	// Sync is the duration of a durable write to the voter's log.
	Sync int64
	// RoundTrip is the round-trip time within which the voter reaches a quorum.
	RoundTrip int64
	// Distance is like RoundTrip, but uses the shortest recent round trip to each peer instead of the median.
	Distance int64
}

// latencyMonitor has one node's measurements, and the reports of its peers.
type latencyMonitor struct {
	peers    map[uint64]*peerLatency // the other voters
	syncs    latencyWindow
	lastSync int64
	// load is the queueing delay that is attributed to the requests of each recent interval. The current interval is first.
	load [latencyWindowSize + 1]int64
}

type peerLatency struct {
	roundTrips latencyWindow
	newest     latencyReport
	heard      int64 // when the report in newest arrived; 0 if the peer is silent
}

// SetVoters sets the ids of this node and of all voters. It keeps the measurements of the peers that remain voters.
func (m *latencyMonitor) SetVoters(self uint64, voters []uint64) {
	peers := map[uint64]*peerLatency{}
	for _, id := range voters {
		peers[id] = cmp.Or(m.peers[id], &peerLatency{})
	}
	delete(peers, self)
	m.peers = peers
}

// Forget drops what is known about a peer.
func (m *latencyMonitor) Forget(id uint64) {
	if p := m.peers[id]; p != nil {
		*p = peerLatency{}
	}
}

// Synced records the duration of a durable write.
func (m *latencyMonitor) Synced(took int64) {
	m.syncs.observe(took)
	m.lastSync = took
}

// Syncing records that a durable write has been in progress for age nanoseconds. It counts as a sample once it has lasted for a
// whole latencyInterval.
func (m *latencyMonitor) Syncing(age int64) {
	if age >= latencyInterval {
		m.Synced(max(age, m.lastSync))
	}
}

// Request adds a request of the given size to this node's load.
func (m *latencyMonitor) Request(bytes int) {
	m.load[0] += queueingPerRequest + int64(bytes)*queueingPerByte
}

// CloseInterval turns the measurements since the last call into samples, and forgets the peers that have not reported since
// heardSince. It reports whether the interval had a measurement of the disk.
func (m *latencyMonitor) CloseInterval(heardSince int64) bool {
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
func (m *latencyMonitor) Report(to uint64, now int64) []byte {
	r := latencyReport{Sent: now, LastSync: m.lastSync, latencyEstimate: m.Own()}
	if p := m.peers[to]; p != nil && p.heard != 0 {
		r.Echo = p.newest.Sent + now - p.heard
	}
	return r.encode()
}

// Receive takes a peer's report. It ignores one that is malformed or does not come from a voter.
func (m *latencyMonitor) Receive(from uint64, data []byte, now int64) {
	p := m.peers[from]
	r, ok := decodeLatencyReport(data)
	if !ok || p == nil {
		return
	}
	p.newest, p.heard = r, now
	if r.Echo != 0 {
		p.roundTrips.observe(now - r.Echo)
	}
}

// Of returns a peer's estimate.
func (m *latencyMonitor) Of(id uint64) latencyEstimate {
	if p := m.peers[id]; p != nil {
		return p.newest.latencyEstimate
	}
	return latencyEstimate{}
}

// Own returns this node's estimate.
func (m *latencyMonitor) Own() latencyEstimate { return m.estimate(0) }

// Unloaded returns this node's estimate without the delay that its load may have caused.
func (m *latencyMonitor) Unloaded() latencyEstimate {
	return m.estimate(min(slices.Max(m.load[:])*(int64(time.Second)/latencyInterval), queueingMax))
}

func (m *latencyMonitor) estimate(queueing int64) latencyEstimate {
	return latencyEstimate{
		Sync:      m.syncs.median(queueing),
		RoundTrip: m.quorum(0, func(p *peerLatency) int64 { return p.roundTrips.median(queueing) }),
		Distance:  m.quorum(0, func(p *peerLatency) int64 { return p.roundTrips.shortest() }),
	}
}

// Commit returns how long a quorum needs to sync and acknowledge something that this node sends now,
// or 0 if that is unknown.
func (m *latencyMonitor) Commit() int64 {
	return m.quorum(m.lastSync, func(p *peerLatency) int64 { return p.roundTrips.shortest() + p.newest.LastSync })
}

// quorum returns the longest duration within the fastest majority of the voters. own is this node's duration. A peer whose
// duration is 0 counts as unknown, and the result is 0 if the durations of a majority are not known.
func (m *latencyMonitor) quorum(own int64, duration func(*peerLatency) int64) int64 {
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
func (m *latencyMonitor) RoundTrips() map[uint64]RoundTrip {
	all := map[uint64]RoundTrip{}
	for id, p := range m.peers {
		all[id] = RoundTrip{p.roundTrips.median(0), p.roundTrips.shortest()}
	}
	return all
}
