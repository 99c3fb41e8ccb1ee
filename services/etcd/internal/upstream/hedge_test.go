package upstream

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

func TestHedgeTakesTheFirstAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takes := func(d time.Duration) func(context.Context) (time.Duration, error) {
			return func(ctx context.Context) (time.Duration, error) {
				wait.Sleep(ctx, d)
				return d, ctx.Err()
			}
		}
		const delay = 10
		for _, c := range []struct{ first, second, want, after time.Duration }{{5, 1, 5, 5}, {30, 25, 30, 30}, {time.Hour, 2, 2, 12}} {
			began := time.Now()
			got, err := hedge(t.Context(), delay, takes(c.first), takes(c.second))
			if got != c.want || err != nil || time.Since(began) != c.after {
				t.Errorf("%+v: %v, %v after %v", c, got, err, time.Since(began))
			}
		}
	})
}
