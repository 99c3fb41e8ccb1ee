package wait

import (
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: 2, Max: 11}
	expect := func(pauses ...time.Duration) {
		t.Helper()
		for _, want := range pauses {
			if got := b.Next(); got != want {
				t.Fatalf("%v, want %v", got, want)
			}
		}
	}
	expect(2, 4, 8, 11, 11)
	b.Reset()
	expect(2)
	b.AtLeast(5)
	expect(5, 10)
	b.AtLeast(time.Hour)
	expect(11)
}

func TestCooldown(t *testing.T) {
	if short, stalled := Cooldown(time.Millisecond), Cooldown(time.Hour); short != 3*time.Millisecond || stalled != PauseMax {
		t.Errorf("%v after a millisecond, and %v after an hour", short, stalled)
	}
}
