package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// finishDeletions proposes the remaining steps of deleted buckets.
func (s *Space) finishDeletions(ctx context.Context) {
	s.proposeSteps(ctx, "a step of a bucket's deletion failed", func(p *mvcc.Published) *command.Command {
		step := p.DeletionStep()
		if step == nil {
			return nil
		}
		step.Bulk = p.Roster.GetVersion() >= roster.Version8 && !s.least().Scarce()
		return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}}
	})
}

// countQuotas proposes the steps in which quotas count existing keys.
func (s *Space) countQuotas(ctx context.Context) {
	s.proposeSteps(ctx, "a step of counting a quota's keys failed", (*mvcc.Published).QuotaStep)
}

// proposeSteps proposes what next returns while this node leads, until ctx ends. Like sweep, it
// pauses after a step for as long as the step took.
func (s *Space) proposeSteps(ctx context.Context, failed string, next func(*mvcc.Published) *command.Command) {
	var pause time.Duration
	for ; ctx.Err() == nil; wait.Sleep(ctx, pause) {
		pause = wait.Tick
		c := next(s.raft.State())
		if c == nil || !s.raft.Role().Serving || !s.Fits(c) {
			continue
		}
		entry, err := command.Encode(c, "", auth.System)
		if err != nil {
			s.Fail(err)
			return
		}
		began := time.Now()
		if err := s.raft.SubmitAndWait(ctx, entry); err != nil {
			s.Log.Debug(failed, "error", err)
			continue
		}
		pause = wait.Awaited.After(time.Since(began))
	}
}
