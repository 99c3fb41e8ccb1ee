package transport

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/retry"
)

func TestPace(t *testing.T) {
	var p pace
	for _, x := range []struct{ calls, want time.Duration }{
		{time.Millisecond, retry.Quick},
		{retry.Quick, paceFactor * retry.Quick * 9 / 10},
		{time.Minute, retry.Slow},
		{time.Millisecond, retry.Quick},
	} {
		for range 100 {
			p.took(x.calls)
		}
		if got := p.interval(); got < x.want || x.want == retry.Quick && got > x.want {
			t.Errorf("after calls of %v an attempt is waited for %v, not %v", x.calls, got, x.want)
		}
	}
	p.took(retry.Slow)
	if got := p.interval(); got > retry.Slow/2+retry.Quick {
		t.Errorf("one slow call among quick ones has the next attempt waited for %v", got)
	}
}
