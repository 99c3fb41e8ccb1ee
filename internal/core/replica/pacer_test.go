package replica_test

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/kvorum/kvorum/internal/core/bus/membus"
)

// load sends puts, or else reads, to one node in virtual time. Like the node's mailbox, it wakes
// the node only for requests that Busy and MissingReads do not cover.
type load struct {
	*cluster
	to    *node
	puts  bool
	began []int64 // of each request
	sent  int     // of them were given to the node
	took  []int64 // of those that are complete, which is in order
}

func newLoad(t *testing.T, roundTrip int64, kind string) *load {
	c := healthy(t, 3)
	c.net.SetFaults(membus.Faults{DelayMin: roundTrip / 2, DelayMax: roundTrip / 2})
	c.lazy = true
	c.run(100 * ms)
	c.stepTime, c.syncMin = ms/20, ms/10
	l := &load{cluster: c, to: c.leader(), puts: kind == "put"}
	if kind == "follower read" {
		l.to = c.nodes[l.to.id%3+1]
	}
	return l
}

func (l *load) request() { l.began = append(l.began, l.now) }

// advance lets one step of time pass, and returns how many requests it completed.
func (l *load) advance() (completed int) {
	n := l.to
	l.net.Deliver(l.now + l.stepTime)
	held, inRound := n.replica.Busy()
	if !l.puts {
		held = max(n.replica.MissingReads()-1, 0)
		if inRound {
			held = len(l.began)
		}
	}
	synced := len(n.disk) > 0 && n.disk[0].at <= l.now+l.stepTime
	if len(l.began)-l.sent > held || n.told || synced || n.replica.Wake() <= l.now+l.stepTime {
		n.told = true
		n.replica.Advance(l.now + l.stepTime)
		for ; l.sent < len(l.began); l.sent++ {
			if l.puts {
				n.propose(strconv.Itoa(l.sent))
			} else {
				n.read()
			}
		}
	}
	l.run(l.stepTime)
	for ; l.acked[strconv.Itoa(len(l.took))] > 0 || l.reads > len(l.took); completed++ {
		l.took = append(l.took, l.now-l.began[len(l.took)])
	}
	return completed
}

// poisson returns the median and the 99th percentile of requests that arrive at random.
func (l *load) poisson(perSecond float64, requests int) (p50, p99 int64) {
	from := len(l.took)
	for next := l.now; len(l.took) < from+requests; l.advance() {
		for ; next <= l.now && len(l.began) < from+requests; next += int64(l.rng.ExpFloat64() * 1e9 / perSecond) {
			l.request()
		}
	}
	took := slices.Sorted(slices.Values(l.took[from:]))
	return took[requests/2], took[requests*99/100]
}

var loadKinds = []string{"put", "leader read", "follower read"}

// At moderate rates, a request does not wait for the entry or the round before it.
func TestRandomArrivalsArePipelined(t *testing.T) {
	for _, kind := range loadKinds {
		for _, roundTrip := range []int64{ms / 2, 2 * ms, 30 * ms} {
			t.Run(fmt.Sprint(kind, "/", roundTrip), func(t *testing.T) {
				l := newLoad(t, roundTrip, kind)
				var alone int64
				for range 10 { // they outlast the baseline of the previous distance
					l.stepTime = 10 * ms
					l.run(100 * ms)
					l.stepTime = ms / 20
					took, _ := l.poisson(1, 1)
					alone += took / 10
				}
				for _, c := range []struct {
					rate     float64
					p50, p99 int64
				}{{300, alone * 12 / 10, alone + ms}, {1000, alone * 12 / 10, alone + ms}, {3000, alone + ms, alone + 2*ms}, {10_000, alone + 3*ms, alone + 5*ms}} {
					p50, p99 := l.poisson(c.rate, int(c.rate/4))
					if p50 > c.p50 || p99 > c.p99 {
						t.Errorf("%v/s: p50 %d µs and p99 %d µs, want at most %d and %d", c.rate, p50/1000, p99/1000, c.p50/1000, c.p99/1000)
					}
				}
			})
		}
	}
}

// However far the followers are, a high rate does not make an entry or a round of each request.
func TestHighRatesAreBatched(t *testing.T) {
	const requests = 2000
	for _, kind := range loadKinds[:2] {
		l := newLoad(t, 30*ms, kind)
		l.poisson(10_000, requests/2)
		before := len(l.log) + l.beats/2
		l.poisson(10_000, requests)
		if batches := len(l.log) + l.beats/2 - before; batches > requests/15 {
			t.Errorf("%d batches for %d of %s", batches, requests, kind)
		}
	}
}

// machine is two cores that do their work in the order of its arrival.
type machine struct {
	free     [2]int64 // from when
	slowdown int64
	oneWay   int64
}

// CPU times as measured on a small virtual machine.
const messageCost, syncCost, requestCost = ms / 6, ms / 8, ms / 16

// spend returns how long it takes until some work is done.
func (m *machine) spend(now, cost int64) int64 {
	if m == nil {
		return 0
	}
	core := &m.free[0]
	if m.free[1] < *core {
		core = &m.free[1]
	}
	*core = max(*core, now) + cost*m.slowdown
	return *core - now
}

// Clients in a loop come to share their entries, although they began at different times, and
// although few of them, or a slow machine, make only a low rate.
func TestClientsShareEntries(t *testing.T) {
	for _, slowdown := range []int64{1, 4} {
		for _, clients := range []int{4, 16, 64} {
			l := newLoad(t, 0, "put")
			l.cpu, l.syncMin = &machine{slowdown: slowdown}, ms/20
			var due []int64 // in order
			for i := range clients {
				due = append(due, l.now+int64(i)*ms/10)
			}
			var writes, entries int
			for began := l.now; l.now < began+400*ms; {
				for ; len(due) > 0 && due[0] <= l.now; due = due[1:] {
					l.request()
				}
				for range l.advance() {
					due = append(due, l.now+ms/5+l.cpu.spend(l.now, requestCost))
				}
				slices.Sort(due)
				if l.now < began+200*ms {
					writes, entries = len(l.took), len(l.log)
				}
			}
			writes, entries = len(l.took)-writes, len(l.log)-entries
			if entries == 0 || writes < entries*clients*3/4 {
				t.Errorf("slowdown %d: %d writes of %d clients took %d entries", slowdown, writes, clients, entries)
			}
		}
	}
}

// A follower's client needs longer for its next write than the leader's own. One client at each node shares an entry all the same.
func TestClientsOfFollowersShareEntries(t *testing.T) {
	if writes, entries := runClosedLoop(t, "put", 2, []int64{0, ms, ms}); writes < entries*5/2 {
		t.Errorf("%d writes of three clients took %d entries", writes, entries)
	}
}

// Clients that are distant, or that pause between requests, do not set the pace of a closed loop.
func TestSlowClientsDoNotDelayAClosedLoop(t *testing.T) {
	for _, kind := range loadKinds[:2] {
		for _, c := range []struct {
			fast, slow int
			pause      int64
		}{{8, 1, ms}, {16, 1, 2 * ms}, {64, 1, 6 * ms}, {64, 4, 6 * ms}, {16, 4, 2 * ms}, {16, 8, 3 * ms}, {32, 16, 5 * ms}} {
			alone, _ := runClosedLoop(t, kind, 1, make([]int64, c.fast))
			pauses := append(make([]int64, c.fast), slices.Repeat([]int64{c.pause}, c.slow)...)
			mixed, _ := runClosedLoop(t, kind, 1, pauses)
			if mixed < alone*3/4 { // depending on the seed, the worst case is near 80% or near 105%
				t.Errorf("%s: %d clients completed %d requests alone, and %d with %d slow ones", kind, c.fast, alone, mixed, c.slow)
			}
		}
	}
}

// runClosedLoop returns how many requests clients complete in 200 ms, and in how many entries, after a warm-up. Each client
// sends its next request when its pause has passed after a reply.
func runClosedLoop(t *testing.T, kind string, slowdown int64, pauses []int64) (requests, entries int) {
	l := newLoad(t, 0, kind)
	l.cpu, l.syncMin = &machine{slowdown: slowdown}, ms/20
	due := make([]int64, len(pauses))
	for client := range due {
		due[client] = l.now + int64(client)*ms/10
	}
	var waiting []int // the clients whose requests are open, oldest first
	for began := l.now; l.now < began+400*ms; {
		for client, at := range due {
			if at <= l.now {
				l.request()
				due[client] = math.MaxInt64
				waiting = append(waiting, client)
			}
		}
		for range l.advance() {
			client := waiting[0]
			waiting = waiting[1:]
			due[client] = l.now + ms/5 + l.cpu.spend(l.now, requestCost) + pauses[client]
		}
		if l.now < began+200*ms {
			requests, entries = len(l.took), len(l.log)
		}
	}
	return len(l.took) - requests, len(l.log) - entries
}

// Random arrivals on a busy machine are rarely held up by the test for a closed loop.
func TestRandomArrivalsAreNoClosedLoop(t *testing.T) {
	l := newLoad(t, ms/2, "put")
	l.cpu = &machine{slowdown: 1, oneWay: ms / 4}
	alone, _ := l.poisson(10, 10)
	l.poisson(1000, 2000)
	if p50, p99 := l.poisson(1000, 1000); p50 > alone*125/100 || p99 > 2*alone {
		t.Errorf("p50 %d µs, p99 %d µs, alone %d µs", p50/1000, p99/1000, alone/1000)
	}
}

// After a burst, random arrivals fill batches that are as large as those of a closed loop. They must not
// go on waiting for each other.
func TestBurstLeavesNoClosedLoop(t *testing.T) {
	for _, rate := range []float64{6000, 10_000} {
		l := newLoad(t, 0, "put")
		l.cpu = &machine{slowdown: 1}
		alone, _ := l.poisson(10, 10)
		l.poisson(rate, 2000)
		for range 100 {
			l.request()
		}
		l.poisson(rate, 2000)
		// A request waits for half of the gap on average, and the gap is 0.25 ms for each 1,000 per second.
		limit := alone + int64(rate)*ms/8000
		if p50, _ := l.poisson(rate, 5000); p50 > limit {
			t.Errorf("%.0f per second: p50 is %d µs, want at most %d", rate, p50/1000, limit/1000)
		}
	}
}

// On a slow machine, an eighth of a batch's random reads can arrive during the previous round. They must
// not pass for the stragglers of a closed loop, or every read would wait for milliseconds.
func TestRandomReadsAreNoStragglers(t *testing.T) {
	const rate = 8000
	l := newLoad(t, 0, "leader read")
	l.cpu = &machine{slowdown: 2}
	l.poisson(rate, 2000)
	for burst := range 4 {
		for range 100 {
			l.request()
		}
		l.poisson(rate, 1000)
		p50, _ := l.poisson(rate, 4000)
		if p50 > 2*ms {
			t.Errorf("after burst %d: p50 is %d µs, want at most 2000", burst, p50/1000)
		}
	}
}

// Followers that have become slow get fewer entries at the same rate.
func TestQueueingWidensTheGap(t *testing.T) {
	l := newLoad(t, 2*ms, "put")
	entries := func() int {
		before := len(l.log)
		l.poisson(2000, 1000)
		return len(l.log) - before
	}
	idle := entries()
	l.net.SetFaults(membus.Faults{DelayMin: ms, DelayMax: 3 * ms}) // as followers without CPU respond
	if busy := entries(); busy > idle*3/4 {
		t.Errorf("%d entries with queueing, %d without", busy, idle)
	}
}

// The hedge is due by the oldest open round, however many follow it.
func TestPipelinedReadsDoNotWaitForAHungFollower(t *testing.T) {
	l := newLoad(t, 2*ms, "leader read")
	hedged := false
	for i := range uint64(8) {
		l.poisson(1000, 20)
		follower := l.nodes[(l.to.id+i%2)%3+1]
		follower.asleep = true
		_, longest := l.poisson(1000, 30)
		follower.asleep = false
		if longest > 8*ms {
			t.Errorf("a read took %d µs", longest/1000)
		}
		hedged = hedged || longest > 5*ms
	}
	if !hedged {
		t.Error("no read needed the hedge: the test shows nothing")
	}
}

// A round whose messages were lost completes with the next one.
func TestLaterRoundConfirmsEarlierReads(t *testing.T) {
	l := newLoad(t, 2*ms, "follower read")
	l.net.Cut(clusterID, l.to.id, l.leader().id)
	l.request()
	for range 100 {
		l.advance()
	}
	l.net.HealAll()
	l.request()
	for range 100 {
		l.advance()
	}
	if len(l.took) != 2 {
		t.Errorf("%d of 2 reads are complete", len(l.took))
	}
}
