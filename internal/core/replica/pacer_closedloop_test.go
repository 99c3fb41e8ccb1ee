package replica

import "testing"

// A trial ends after a few bad batches. A proven loop survives more of them, as when its clients stall.
func TestClosedLoopEarnsCredit(t *testing.T) {
	for _, c := range []struct{ good, survived int }{{0, trialBatches - 1}, {1000, provenBatches - 1}} {
		var loop closedLoop
		loop.suspect(0)
		for range c.good {
			loop.observe(64, 0, false, 0)
		}
		for range c.survived {
			loop.observe(64, 0, true, 0)
		}
		before := loop.assumed()
		loop.observe(40, 24, false, 0)
		if !before || loop.assumed() {
			t.Errorf("after %d good batches: assumed is %v after %d bad ones, and %v after another", c.good, before, c.survived, loop.assumed())
		}
	}
}
