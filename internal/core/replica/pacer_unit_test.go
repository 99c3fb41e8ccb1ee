package replica

import (
	"math/rand/v2"
	"testing"
)

// Whatever the load, and however long the process stalls or its clock jumps, the pacer delays a batch
// by at most its longest gap. Once a quiet period has passed, it delays none.
func TestPacerUnderStalls(t *testing.T) {
	const gatherDelay = 8 * millisecond
	const hour = 3_600_000 * millisecond
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		p, now := newPacer(gatherDelay), int64(0)
		pass := func(usual int64) {
			if rng.IntN(100) == 0 {
				usual = []int64{100 * millisecond, 5000 * millisecond, 1000 * hour}[rng.IntN(3)]
			}
			now += rng.Int64N(usual)
		}
		batch := func(requests, queued int) {
			for range requests {
				pass(millisecond / 20)
				p.Arrived(now)
			}
			began := now
			p.Started(requests, now)
			pass(4 * millisecond)
			p.Completed(now-began, now)
			p.Drained(requests, queued, now, now-began)
		}
		for range 200 {
			batch(1+rng.IntN(64), rng.IntN(8))
			if due := max(p.Due(0, 1), p.Due(1, 1)); due > now+gatherDelay {
				t.Fatalf("seed %d: the next batch waits for %d µs", seed, (due-now)/1000)
			}
		}
		for range provenBatches + trialBatches {
			now += 1000 * millisecond
			batch(1, 0)
		}
		if gap := p.Gap(); gap != 0 {
			t.Errorf("seed %d: the gap is %d µs without load", seed, gap/1000)
		}
	}
}
