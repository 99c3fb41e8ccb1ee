package peer

import (
	"testing"
	"time"
)

// Followers hear from each other only through probes. A slightly late answer must not make one unreachable.
func TestSilentPeerIsProbedInTime(t *testing.T) {
	const margin = 100 * time.Millisecond
	for atFirstTick := time.Duration(0); atFirstTick < probeEvery; atFirstTick += time.Millisecond {
		silent := atFirstTick
		for !needsProbe(silent) {
			silent += probeEvery
		}
		if left := ReachableWithin - silent; left < margin {
			t.Fatalf("a peer that was heard %v before a tick has only %v to answer its probe", atFirstTick, left)
		}
	}
}
