package sim_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// In these runs, the window of message ids is full when the faults end. The first write after that is
// refused as overloaded, and a retry must succeed.
func TestHealingWithAFullWindowOfIDs(t *testing.T) {
	for _, seed := range []uint64{1894217189066, 1894217190000} {
		o := sim.Draw(seed, 60_000)
		if _, err := sim.Run(o); err != nil {
			t.Errorf("%v\n%s", err, strings.Join(o.Flags(), " "))
		}
	}
}
