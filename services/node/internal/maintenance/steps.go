package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// finishDeletions proposes the remaining steps of deleted and purged buckets.
func (s *Space) finishDeletions(ctx context.Context) {
	bulk := func(p *mvcc.Published) bool { return p.Roster.GetVersion() >= roster.Version8 && !s.least().Scarce() }
	var purge takeover
	s.proposeSteps(ctx, "a bucket's deletion or purge", func(p *mvcc.Published) *command.Command {
		if step := p.DeletionStep(); step != nil {
			step.Bulk = bulk(p)
			return &command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}}
		}
		step := p.PurgeStep()
		if p.Bucket(step.GetBucket()).GetPurge() == nil { // any other purge is counted by its first step
			purge = takeover{}
		} else {
			step = purge.step(step, time.Now())
		}
		if step != nil {
			step.Bulk = bulk(p)
			return &command.Command{Op: &command.Command_BucketPurge{BucketPurge: step}}
		}
		return nil
	})
}

// countQuotas proposes the steps in which quotas count existing keys.
func (s *Space) countQuotas(ctx context.Context) {
	s.proposeSteps(ctx, "counting a quota's keys", (*mvcc.Published).QuotaStep)
}

// proposeSteps proposes what next returns while this node leads, until ctx ends. Like sweep, it
// gets half of the time, because requests wait for the result.
func (s *Space) proposeSteps(ctx context.Context, work string, next func(*mvcc.Published) *command.Command) {
	var pause time.Duration
	var warned time.Time
	for ; ctx.Err() == nil; wait.Idle(ctx, pause) {
		pause = wait.Tick
		if !s.raft.Role().Serving {
			continue
		}
		c := next(s.raft.State())
		if c == nil {
			continue
		}
		if !s.Fits(c) {
			if time.Since(warned) > time.Minute {
				warned = time.Now()
				s.Log.Warn(work+" waits for disk space: add some, or run kvorum defrag --compact", "cause", s.cause())
			}
			continue
		}
		entry, err := command.Encode(c, "", auth.System)
		if err != nil {
			s.Fail(err)
			return
		}
		began := time.Now()
		if err := s.raft.SubmitAndWait(ctx, entry); err != nil {
			s.Log.Debug("a step of "+work+" failed", "error", err)
			continue
		}
		s.view.Budget.Pause(ctx, began, time.Now(), background.Half.Floor)
		pause = 0
	}
}
