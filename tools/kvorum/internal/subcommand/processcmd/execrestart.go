package processcmd

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/envvar"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// startupTime is how long a command must run before --report says that it has applied its variables. A program that refuses a
// setting usually exits at once.
const startupTime = time.Second

// The steps that the report of a failure names.
const (
	stepVariables = "making the variables"
	stepStart     = "starting the command"
)

// restarts is the state of exec --restart.
type restarts struct {
	*execution
	updates chan envvar.Update
	latest  envvar.Update // the newest update
	valid   envvar.Update // the newest update without an error
}

// restarting implements --restart: it runs the command, and restarts it whenever its variables change. It runs in the supervisor
// process.
func (e *execution) restarting(ctx context.Context) (err error) {
	relay, ctx := supervisor.NewRelay(ctx, e.stopTimeout)
	if e.reporter, err = startReporter(ctx, e.session, e.reportKey, e.Prefixes, nil); err != nil {
		return err
	}
	var follower sync.WaitGroup
	defer follower.Wait()
	following, stop := context.WithCancel(ctx)
	defer stop()
	defer e.reporter.close(ctx)
	first, err := e.first(ctx)
	if err != nil {
		return err
	}
	r := &restarts{execution: e, updates: make(chan envvar.Update, 1), latest: first, valid: first}
	follower.Go(func() { e.Follow(following, e.connect, r.updates) })
	for {
		started := r.valid
		e.reporter.applying(started.Keys)
		job, err := startJob(e.session, relay.Start, e.Command, started.Variables)
		if err != nil {
			e.reporter.failedFinally(started.Keys, stepStart, 0)
			return err
		}
		changed, starting := r.awaitChange(ctx, job, started.Variables)
		if changed {
			e.Logf("the variables have changed: restarting the command")
			relay.StopForRestart()
		}
		if stopped := ctx.Err() != nil; !changed || stopped {
			err := relay.Finish()
			if code, failed := errors.AsType[supervisor.ExitCode](err); failed && starting && !stopped {
				e.reporter.failedFinally(started.Keys, stepStart, int(code))
			}
			return err
		}
		select {
		case update := <-r.updates: // the variables changed again while the command was stopping
			r.receive(update)
		default:
		}
	}
}

func (r *restarts) receive(update envvar.Update) {
	r.latest = update
	if update.Err == nil {
		r.valid = update
	}
}

// awaitChange waits until r.valid has other variables than the running job, and reports what the job runs meanwhile. changed is
// false if the command exits or ctx ends first. starting says that the job is younger than startupTime. If the command's
// executable is missing, as during an upgrade, awaitChange also waits until it exists again.
func (r *restarts) awaitChange(ctx context.Context, job *supervisor.Job, running []string) (changed, starting bool) {
	startup := time.After(startupTime)
	for missing := false; ; {
		var retry <-chan time.Time
		if missing {
			retry = time.After(waitInterval)
		}
		select {
		case update := <-r.updates:
			r.receive(update)
			missing = false
		case <-startup:
			startup = nil
		case <-retry:
		case <-job.Exited():
			return false, startup != nil
		case <-ctx.Done():
			return false, startup != nil
		}
		if !slices.Equal(r.valid.Variables, running) {
			_, err := exec.LookPath(r.Command[0])
			if err == nil {
				return true, startup != nil
			} else if !missing {
				missing = true
				r.Logf("the command is not restarted yet: %v", err)
			}
			r.reporter.failed(r.latest.Keys, stepStart, 0)
			continue
		}
		if startup == nil {
			r.reporter.applied(r.valid.Keys)
		}
		if r.latest.Err != nil {
			r.reporter.failed(r.latest.Keys, stepVariables, 0)
		}
	}
}
