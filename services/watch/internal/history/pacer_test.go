package history

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestPacerSpreadsClients(t *testing.T) {
	var p pacer
	now := time.Unix(1, 0)
	for i := range 200_000 {
		if got, want := p.pause(fair.Sender{}, now, 1), min(time.Duration((i+1)*520)*time.Microsecond, time.Minute); got != want {
			t.Fatalf("client %d pauses for %v, want %v", i, got, want)
		}
	}
	if got := p.pause(fair.Sender{}, now.Add(time.Hour), 1000); got != 20500*time.Microsecond {
		t.Errorf("a single client pauses for %v", got)
	}
}

func TestPacerIsFair(t *testing.T) {
	var p pacer
	now := time.Unix(1, 0)
	for range 5000 {
		p.pause(fair.Sender{ID: 7}, now, 1000)
	}
	if got := p.pause(fair.Sender{ID: 8}, now, 0); got != 2*slotPerRequest {
		t.Errorf("beside a sender that ignores its pauses, a client pauses for %v", got)
	}
	const senders = 10 * pacerQueues
	var last time.Duration
	for id := range uint64(senders) {
		last = p.pause(fair.Sender{ID: id}, now, 0)
	}
	if last != senders*slotPerRequest {
		t.Errorf("%d senders are spread over %v", senders, last)
	}
}
