package transport

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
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

func TestUnansweredCallsDoNotShortenTheInterval(t *testing.T) {
	atNode(t, func(*nats.Msg) *nats.Msg { return refuse(api.KindTimeout) }, func(t *testing.T, c *Conn) {
		c.writes.took(time.Second)
		want := c.writes.interval()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := send(ctx, c, api.SubjectPut, 0); err == nil || c.writes.interval() != want {
			t.Errorf("after %v, the interval is %v, want %v", err, c.writes.interval(), want)
		}
	})
}
