//go:build mutants

package watchstate_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// TestMutants: the mistakes that a whole simulated cluster hardly ever shows are
// seen by the tests of the rules.
func TestMutants(t *testing.T) {
	defer watchstate.Plant("")
	for name, lines := range map[string][]string{
		"interruption-ignored": {"interrupted"},
		"anchor-forgotten":     {"interrupted", "answer through=10.0", "progress 5 through=20.0", "progress 6 through=30.0"},
	} {
		for _, planted := range []string{name, ""} {
			watchstate.Plant(planted)
			s := newScript(t, "joined", nil)
			for _, line := range lines {
				s.do(line)
			}
			if _, asks := s.state.Question(); asks != (planted == "") {
				t.Errorf("%s, with %q planted: the watch asks: %t", name, planted, asks)
			}
		}
	}
	for _, planted := range []string{"progress-trusted", ""} {
		watchstate.Plant(planted)
		if seen := claimsTooMuch(100); seen != (planted != "") {
			t.Errorf("with %q planted, a position passes an event: %t", planted, seen)
		}
	}
}

// claimsTooMuch is TestCompactedOrComplete's check of progress.
func claimsTooMuch(seeds uint64) bool {
	for seed := range seeds {
		m := newModel(seed, limits[seed%uint64(len(limits))])
		m.silent, m.loss = true, m.rng.Float64()/5
		for range 300 {
			m.step()
			if m.inScopeThrough(m.state.Through()) > m.delivered() {
				return true
			}
		}
	}
	return false
}
