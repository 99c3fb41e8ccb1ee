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

// finishDeletions proposes the remaining steps of deleted and purged buckets.
func (s *Space) finishDeletions(ctx context.Context) {
	bulk := func(p *mvcc.Published) bool { return p.Roster.GetVersion() >= roster.Version8 && !s.least().Scarce() }
	s.proposeSteps(ctx, "a step of a bucket's deletion or purge failed", func(p *mvcc.Published) *command.Command {
		if step := p.DeletionStep(); step != nil {
			step.Bulk = bulk(p)
			return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}}
		}
		if step := p.PurgeStep(); step != nil {
			step.Bulk = bulk(p)
			return &command.Command{Op: &command.Command_BucketPurge{BucketPurge: step}}
		}
		return nil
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
	for ; ctx.Err() == nil; wait.Idle(ctx, pause) {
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
