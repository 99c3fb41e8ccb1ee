package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/internal/wait"
)

// finishDeletions proposes the remaining steps of deleted buckets while this node leads, until ctx
// ends. Like sweep, it pauses after a step for as long as the step took.
func (e *env) finishDeletions(ctx context.Context) {
	var pause time.Duration
	for ; ctx.Err() == nil; wait.Sleep(ctx, pause) {
		pause = sweepEvery
		step := e.raft.State().DeletionStep()
		if step == nil || !e.raft.Role().Serving {
			continue
		}
		entry, err := command.Encode(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}}, "", auth.System)
		if err != nil {
			e.Fail(err)
			return
		}
		began := time.Now()
		if err := e.raft.SubmitAndWait(ctx, entry); err != nil {
			e.Log.Debug("a step of a bucket's deletion failed", "bucket", step.Bucket, "error", err)
			continue
		}
		pause = min(time.Since(began), sweepEvery)
	}
}
