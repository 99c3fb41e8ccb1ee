package watch

import (
	"testing"
	"time"
)

func TestPacerSpreadsClients(t *testing.T) {
	var p pacer
	now := time.Unix(1, 0)
	for i := range 200_000 {
		if got, want := p.pause(now, 1), min(time.Duration((i+1)*520)*time.Microsecond, time.Minute); got != want {
			t.Fatalf("client %d pauses for %v, want %v", i, got, want)
		}
	}
	if got := p.pause(now.Add(time.Hour), 1000); got != 20500*time.Microsecond {
		t.Errorf("a single client pauses for %v", got)
	}
}
