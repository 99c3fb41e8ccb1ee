package process

import (
	"context"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// restarting implements --restart: it runs the command, and restarts it whenever its variables change. It runs in the supervisor
// process.
func (e *execution) restarting(ctx context.Context) error {
	relay, ctx := supervisor.NewRelay(ctx, e.stopTimeout)
	env, err := e.first(ctx)
	if err != nil {
		return err
	}
	var follower sync.WaitGroup
	defer follower.Wait()
	following, stop := context.WithCancel(ctx)
	defer stop()
	updates := make(chan []string, 1)
	follower.Go(func() { e.Follow(following, e.connect, updates) })
	for {
		job, err := startJob(e.session, relay.Start, e.Command, env)
		if err != nil {
			return err
		}
		var changed bool
		env, changed = e.awaitChange(ctx, job, env, updates)
		if changed {
			e.Logf("the variables have changed: restarting the command")
			relay.StopForRestart()
		}
		if !changed || ctx.Err() != nil {
			return relay.Finish()
		}
		select {
		case env = <-updates: // the variables changed again while the command was stopping
		default:
		}
	}
}

// awaitChange waits for variables that differ from env, and returns them. changed is false if the command exits or ctx ends
// first. If the command's executable is missing, as during an upgrade, awaitChange also waits until it exists again.
func (e *execution) awaitChange(ctx context.Context, job *supervisor.Job, env []string, updates <-chan []string) (next []string, changed bool) {
	for missing := false; ; {
		var retry <-chan time.Time
		if missing {
			retry = time.After(waitInterval)
		}
		select {
		case next = <-updates:
			missing = false
		case <-retry:
		case <-job.Exited():
			return nil, false
		case <-ctx.Done():
			return nil, false
		}
		if slices.Equal(next, env) {
			continue
		}
		_, err := exec.LookPath(e.Command[0])
		if err == nil {
			return next, true
		} else if !missing {
			missing = true
			e.Logf("the command is not restarted yet: %v", err)
		}
	}
}
