package client

import (
	"math"
	"testing"
	"time"
)

func TestTimeToLiveIsRoundedAwayFromZero(t *testing.T) {
	for ttl, want := range map[time.Duration]int64{0: 0, 1: 1, time.Second: 1000, time.Second + 1: 1001, -1: -1, math.MaxInt64: math.MaxInt64 / 1_000_000} {
		op := Put("/k", nil, WithTTL(ttl))
		if got := op.request.GetPut().GetTtlMillis(); got != want || op.err != nil {
			t.Errorf("WithTTL(%v): %d ms, %v; want %d ms", ttl, got, op.err, want)
		}
	}
}
