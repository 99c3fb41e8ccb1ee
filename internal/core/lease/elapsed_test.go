package lease_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/lease"
)

// cluster is a state with one lease and one key, and the clock of its leader.
type cluster struct {
	*lease.Clock
	now, recorded int64
	timers        map[lease.ID]lease.Timer
	inFlight      []int64 // ticks, of any leader
}

func (c *cluster) elect() {
	c.Clock = lease.New()
	c.Recorded(c.recorded)
	for _, t := range c.timers {
		c.Set(t)
	}
	c.Lead(1, c.now)
}

// Timers never end early, whenever leaders change and ticks are committed. If ticks are prompt, each leader
// delays them by a few seconds at most.
func TestAcrossLeaders(t *testing.T) {
	const ttl, step = 61_000, 200
	ids, expiries := []lease.ID{{Lease: 1}, {Key: "k"}}, 0
	for seed := range uint64(200) {
		rng, prompt := rand.New(rand.NewPCG(seed, 2)), seed%2 == 0
		c := &cluster{timers: map[lease.ID]lease.Timer{}}
		c.elect()
		started, leaders := map[lease.ID]int64{}, map[lease.ID]int64{}
		for range 3000 {
			c.now += step * ms
			c.Advance(c.now)
			if millis, due := c.Tick(); due {
				c.inFlight = append(c.inFlight, millis)
			}
			if n := len(c.inFlight); n > 0 && (prompt || rng.IntN(8) == 0) {
				i := rng.IntN(n)
				c.recorded, c.inFlight = max(c.recorded, c.inFlight[i]), slices.Delete(c.inFlight, i, i+1)
				c.Recorded(c.recorded)
			}
			for _, id := range ids {
				timer, alive := c.timers[id]
				if !alive && rng.IntN(20) == 0 {
					c.timers[id], started[id], leaders[id] = lease.Timer{ID: id, TTLMillis: ttl, Since: c.recorded}, c.now, 0
					c.Set(c.timers[id])
				} else if alive && id.Lease != 0 && rng.IntN(400) == 0 {
					c.Renew(id.Lease, c.now)
					started[id], leaders[id] = c.now, 0
					if c.Unrecorded(id.Lease) {
						timer.Since = c.recorded
						c.timers[id] = timer
						c.RenewalRecorded(id.Lease, c.recorded)
					}
				} else if late := (c.now-started[id])/ms - ttl; alive && prompt && late > 3000+step+5000*leaders[id] {
					t.Fatalf("seed %d: %v is %d ms late after %d new leaders", seed, id, late, leaders[id])
				}
			}
			for _, e := range c.Due(2) {
				if lived := (c.now - started[e.ID]) / ms; lived < ttl {
					t.Fatalf("seed %d: %v ends after %d ms", seed, e.ID, lived)
				}
				c.Cancel(e.ID)
				delete(c.timers, e.ID)
				expiries++
			}
			if rng.IntN(100) == 0 {
				leaders[ids[0]]++
				leaders[ids[1]]++
				c.elect()
			}
		}
	}
	if expiries < 1000 {
		t.Errorf("only %d expiries", expiries)
	}
}
