package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

func TestSlowServiceIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takes := make(chan time.Duration, 1)
		r := readiness{check: func(ctx context.Context) error {
			wait.Sleep(ctx, <-takes)
			return ctx.Err()
		}}
		const fast, slow, hung = time.Millisecond, 3 * time.Second, time.Hour
		for i, step := range []struct {
			takes time.Duration
			ready bool
		}{
			{fast, true}, {hung, false}, {slow, false}, {slow, true}, {fast, true}, {slow, true}, {hung, true}, {hung, false},
		} {
			takes <- step.takes
			began := time.Now()
			if err := r.probe(); (err == nil) != step.ready || time.Since(began) > probeWithin {
				t.Errorf("probe %d: %v after %v", i, err, time.Since(began))
			}
			time.Sleep(checkWithin)
		}
	})
}
