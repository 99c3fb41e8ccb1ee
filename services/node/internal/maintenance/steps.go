package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// finishRemovals proposes the remaining steps of deleting or purging buckets, which are too large for one command.
func (s *Space) finishRemovals(ctx context.Context) {
	var schedule removals.Schedule
	started := time.Now()
	s.proposeSteps(ctx, "a bucket's deletion or purge", func(p *mvcc.Published) *command.Command {
		bulk := capability.BulkSteps.In(p.Roster) && !s.least().Scarce()
		step, stalled := schedule.Next(p, time.Since(started), bulk)
		if was := s.removalStalled.Swap(len(stalled) > 0); !was && len(stalled) > 0 {
			s.Log.Warn("a bucket's deletion or purge has made no progress for a minute", "buckets", stalled)
		}
		return step
	})
}

// countQuotas proposes the steps in which a new prefix quota counts the keys that already exist.
func (s *Space) countQuotas(ctx context.Context) {
	s.proposeSteps(ctx, "counting a quota's keys", (*mvcc.Published).QuotaStep)
}

// proposeSteps proposes the commands that next returns, one at a time, while this node leads and until ctx ends. Like
// Space.sweep, it may use half of the time even on a busy node, because clients' requests wait for the result.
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
		began := time.Now()
		if s.propose(ctx, work, c) {
			s.view.Budget.Pause(ctx, began, time.Now(), background.Half.Floor)
			pause = 0
		}
	}
}

// propose submits one step of some work, and reports whether it was applied.
func (s *Space) propose(ctx context.Context, work string, c *command.Command) bool {
	entry, err := command.Encode(c, "", auth.System)
	if err != nil {
		s.Fail(err)
	} else if err = s.raft.SubmitAndWait(ctx, entry); err != nil {
		s.Log.Debug("a step of "+work+" failed", "error", err)
	}
	return err == nil
}
