package follow

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

func TestTimeoutAdaptsToSlowNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limit AdaptiveTimeout
		succeeds := func() bool {
			ctx, done := limit.Apply(t.Context(), Timeout)
			defer done()
			return wait.Sleep(ctx, 3*Timeout)
		}
		for attempt := range 50 {
			if got := succeeds(); got != (attempt >= 2) {
				t.Fatalf("attempt %d succeeds: %t", attempt, got)
			}
		}
		time.Sleep(2 * TimeoutMax)
		if succeeds() {
			t.Error("the timeout stays long")
		}
	})
}
