package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/services/node/internal/wait"
)

// sweepEvery is how often a leader checks whether retention rules have work to do.
const sweepEvery = 200 * time.Millisecond

// sweep proposes the work of retention rules while this node leads, until ctx ends. It proposes
// one step at a time, and then pauses for as long as the step took.
func (e *env) sweep(ctx context.Context) {
	entry, err := command.Encode(&command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}, "", auth.System)
	if err != nil {
		e.Fail(err)
		return
	}
	// ahead is how far this node's clock was ahead of the cluster's at the last sweep. Without
	// it, a fast clock would cause sweeps that find nothing due.
	var ahead int64
	var pause time.Duration
	for ; ctx.Err() == nil; wait.Sleep(ctx, pause) {
		pause = sweepEvery
		began := time.Now()
		if !e.raft.Role().Serving || !e.raft.State().SweepDue(began.UnixNano()-ahead) {
			ahead -= ahead / 64 // the clock may have been corrected
			continue
		}
		if err := e.raft.SubmitAndWait(ctx, entry); err != nil {
			e.Log.Debug("sweep of retained versions failed", "error", err)
			continue
		}
		p := e.raft.State()
		if ahead = max(began.UnixNano()-p.Time, 0); p.SweepDue(0) {
			pause = min(time.Since(began), sweepEvery)
		}
	}
}
