package client

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// backoff is the pauses of a loop that starts over after a call has failed.
type backoff struct{ pauses wait.Backoff }

func newBackoff() *backoff {
	return &backoff{wait.Backoff{First: retry.FirstPause, Max: retry.BusyPause}}
}

func (b *backoff) duration(limit time.Duration) time.Duration {
	return transport.Jittered(min(b.pauses.Next(), limit))
}

// sleep pauses; false if ctx ended meanwhile.
func (b *backoff) sleep(ctx context.Context, limit time.Duration) bool {
	return wait.Sleep(ctx, b.duration(limit))
}
