package client

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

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
