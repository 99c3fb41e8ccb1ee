package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// viewTick is the interval at which an idle view checks whether the client has reconnected.
	viewTick = 500 * time.Millisecond
	// viewProbeTicks is the number of viewTick intervals between two comparisons of a view with the store.
	viewProbeTicks = 10
)

// errViewStale means that a view's watch cannot be trusted to keep the view's snapshot up to date.
var errViewStale = errors.New("the view must be read again")

var errViewDisconnected = api.Errorf(api.KindUnavailable, "the connection to the NATS server was lost")

// run alternates between applying the changes from a watch and reading the whole span again, until the view ends. outage is not
// nil if the view has opened from its cache file.
func (v *View) run(ctx context.Context, outage error) error {
	pause := newBackoff()
	var graceEnd time.Time // until when a refused login counts as an outage; the keys of a cache file get no such time
	err := outage
	if err == nil {
		err = v.follow(ctx)
	}
	for {
		if v.Err() == nil {
			graceEnd = time.Now().Add(v.c.loginGrace())
			if err != error(errViewDisconnected) { // the call that failed has already waited
				graceEnd = graceEnd.Add(-DefaultTimeout)
			}
		}
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case v.c.conn.Over():
			return errConnectionClosed
		case err == errViewStale, kind == api.KindCompacted, kind == api.KindFutureRevision:
		case kind.Retryable(), errors.Is(err, ErrUnauthenticated) && time.Now().Before(graceEnd):
			v.setErr(err)
			v.report(err)
		default:
			return err
		}
		pause.sleep(ctx, retry.BusyPause)
		if err = v.readAgain(ctx); err == nil {
			err = v.follow(ctx)
		}
	}
}

func (v *View) read(ctx context.Context) error {
	v.connection, v.store = v.c.nc.Stats().Reconnects, new(pin)
	began := time.Now()
	s, err := v.c.Snapshot(v.store.in(ctx), v.span)
	if err == nil {
		v.publish(viewState{snapshot: s, confirmed: began})
	}
	return err
}

// readAgain waits for a connection only if the view has already reported an error.
func (v *View) readAgain(ctx context.Context) error {
	if v.Err() != nil {
		return v.read(ctx)
	}
	return v.whileConnected(ctx, v.read)
}

// whileConnected runs work until the connection breaks, and then returns errViewDisconnected.
func (v *View) whileConnected(ctx context.Context, work func(context.Context) error) error {
	connection := v.c.conn.Current()
	if !v.c.nc.IsConnected() {
		return errViewDisconnected
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(connection, cancel)()
	err := work(ctx)
	if err != nil && connection.Err() != nil {
		return errViewDisconnected
	}
	return err
}

func (v *View) reconnected() bool { return v.c.nc.Stats().Reconnects != v.connection }

// follow watches the view's span and applies each revision to the snapshot, until there is an error.
func (v *View) follow(ctx context.Context) error { return v.whileConnected(ctx, v.watch) }

func (v *View) watch(ctx context.Context) error {
	var prober sync.WaitGroup
	defer prober.Wait()
	ctx, cancel := context.WithCancelCause(v.store.in(ctx))
	defer cancel(nil)
	s := v.Snapshot()
	w, err := v.c.Watch(ctx, v.span, From(s.revision+1))
	if err != nil {
		return err
	}
	defer w.Close()
	if v.Err() != nil {
		v.setErr(nil)
		v.report(nil)
	}
	prober.Go(func() { cancel(v.probe(ctx, w)) })
	for {
		r, err := w.Next(context.Background()) // the watch itself ends with ctx, and returns its cause
		if err != nil {
			return err
		}
		if v.reconnected() {
			return errViewStale
		}
		s = s.apply(r)
		v.update(func(current *viewState) { current.snapshot = s })
	}
}

// probe regularly compares the view's revision and number of keys with the store's. It returns when the store is unreachable or
// contradicts the view, or when the client has reconnected. A watch alone would not notice an unreachable store, nor a replaced
// store whose servers send no cluster UID.
//
// The view is confirmed as of the time of a probe once its watch w has reached the revision that the probe has read.
func (v *View) probe(ctx context.Context, w *Watcher) error {
	var newest, awaited int64
	var awaitedSince time.Time // when the revision awaited was read; zero once the watch has reached it
	var differed *Snapshot     // the snapshot whose number of keys differed from the store's at the last probe
	for tick := 1; ; tick++ {
		if !wait.Sleep(ctx, transport.Jittered(viewTick)) {
			return ctx.Err()
		}
		if v.reconnected() {
			return errViewStale
		}
		if !awaitedSince.IsZero() && !api.End(awaited).After(w.Through()) {
			v.update(func(current *viewState) { current.confirmed = awaitedSince })
			awaitedSince = time.Time{}
		}
		if tick%viewProbeTicks != 0 {
			continue
		}
		s, began := v.Snapshot(), time.Now()
		r, err := v.c.Range(ctx, v.span, CountOnly())
		switch {
		case err != nil:
			return err
		case r.Revision < max(newest, s.revision):
			return errViewStale
		case r.Count == int64(s.Len()):
			differed = nil
		case differed == s: // the counts still differ, although the watch has had a whole interval to catch up
			return errViewStale
		default:
			differed = s
		}
		newest = r.Revision
		if awaitedSince.IsZero() {
			awaited, awaitedSince = newest, began
		}
	}
}
