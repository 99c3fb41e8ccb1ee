package subcommand

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// WhileUnavailable repeats run while it fails with a temporary error of the cluster.
func (s *Session) WhileUnavailable(ctx context.Context, run func() error) error {
	for logged := ""; ; {
		err := run()
		if kind := api.KindOf(err); ctx.Err() != nil || (!kind.Retryable() && kind != api.KindCompacted) {
			return err
		}
		if line := OneLine(err); line != logged {
			logged = line
			s.Logf("retrying: %s", line)
		}
		if !wait.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
