package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

func TestPauseHonoursRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		refusal := &api.Error{Kind: api.KindOverloaded, RetryAfter: 6*time.Second + time.Microsecond}
		f, began := &failure{err: api.ParseError(refusal.Header(), refusal.Body()), pause: busyPause}, time.Now()
		if !newBackoff().sleepAfter(ctx, f) || time.Since(began) < refusal.RetryAfter {
			t.Errorf("it paused for %v", time.Since(began))
		}
		began = time.Now()
		if newBackoff().sleepAfter(ctx, f) || time.Since(began) > 0 {
			t.Errorf("it paused for %v, although no time is left for another attempt", time.Since(began))
		}
	})
}

func TestThrottledWatchAsksAboutEverySecond(t *testing.T) {
	for retryAfter, want := range map[time.Duration]time.Duration{0: longestOverloadedPause, time.Millisecond: longestPause} {
		var slot scheduleSlot
		for range 10 {
			slot.backOff(&api.Error{Kind: api.KindOverloaded, RetryAfter: retryAfter})
		}
		if slot.pause != want {
			t.Errorf("with RetryAfter %v, the pause is %v, want %v", retryAfter, slot.pause, want)
		}
	}
}
