package monitor

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// probeWithin bounds the time to answer a readiness probe, for which Kubernetes waits one second.
	probeWithin = 900 * time.Millisecond
	// checkWithin bounds the duration of a readiness check, which may continue after the probe that started it has been answered.
	checkWithin = 10 * time.Second
	// slowFor is how long a service stays ready after a readiness check has succeeded slowly, even if later checks do not finish
	// within probeWithin.
	slowFor = time.Minute
)

var errCheckLate = errors.New("a test read has not finished within " + probeWithin.String())

// readiness answers readiness probes in time, even if the readiness check takes longer. If the check is late, the answer depends
// on the past. A service that is known to be slow stays ready until a check fails. A service that was fast until now is reported
// as not ready, because it may hang.
type readiness struct {
	check func(context.Context) error

	mu        sync.Mutex
	running   *checkRun // the check in progress, which all probes share; nil if there is none
	slowUntil time.Time
}

// checkRun is one run of the check. err is set before done is closed.
type checkRun struct {
	done chan struct{}
	err  error
}

func (r *readiness) probe() error {
	run := r.start()
	select {
	case <-run.done:
		return run.err
	case <-time.After(probeWithin):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().Before(r.slowUntil) {
		return nil
	}
	return errCheckLate
}

func (r *readiness) start() *checkRun {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running = &checkRun{done: make(chan struct{})}
		go r.complete(r.running)
	}
	return r.running
}

func (r *readiness) complete(run *checkRun) {
	ctx, cancel := context.WithTimeout(context.Background(), checkWithin)
	defer cancel()
	began := time.Now()
	run.err = r.check(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if run.err != nil {
		r.slowUntil = time.Time{}
	} else if time.Since(began) > probeWithin/2 {
		r.slowUntil = time.Now().Add(slowFor)
	}
	r.running = nil
	close(run.done)
}
