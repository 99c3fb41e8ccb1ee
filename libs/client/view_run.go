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

// run alternates between applying the changes from a watch and reading the whole span again, until the view ends.
func (v *View) run(ctx context.Context) error {
	pause := newBackoff()
	var failedAt time.Time // when the view last stopped following
	for err := v.follow(ctx); ; {
		if !v.failing {
			failedAt = time.Now()
		}
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case v.c.conn.Over():
			return errConnectionClosed
		case err == errViewStale, kind == api.KindCompacted, kind == api.KindFutureRevision:
		// Subtract DefaultTimeout from the grace period, because the call that failed has already waited.
		case kind.Retryable(), errors.Is(err, ErrUnauthenticated) && time.Since(failedAt) < v.c.loginGrace()-DefaultTimeout:
			v.failing = true
			v.report(err)
		default:
			return err
		}
		pause.sleep(ctx, retry.BusyPause)
		if err = v.read(ctx); err == nil {
			err = v.follow(ctx)
		}
	}
}

func (v *View) read(ctx context.Context) error {
	v.connection, v.store = v.c.nc.Stats().Reconnects, new(pin)
	s, err := v.c.Snapshot(v.store.in(ctx), v.span)
	if err == nil {
		v.publish(s)
	}
	return err
}

func (v *View) reconnected() bool { return v.c.nc.Stats().Reconnects != v.connection }

// follow watches the view's span and applies each revision to the snapshot, until there is an error.
func (v *View) follow(ctx context.Context) error {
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
	if v.failing {
		v.failing = false
		v.report(nil)
	}
	prober.Go(func() { cancel(v.probe(ctx)) })
	for {
		r, err := w.Next(context.Background()) // the watch itself ends with ctx, and returns its cause
		if err != nil {
			return err
		}
		if v.reconnected() {
			return errViewStale
		}
		s = s.apply(r)
		v.publish(s)
	}
}

// probe regularly compares the view's revision and number of keys with the store's. It returns when the store is unreachable or
// contradicts the view, or when the client has reconnected. A watch alone would not notice an unreachable store, nor a replaced
// store whose servers send no cluster UID.
func (v *View) probe(ctx context.Context) error {
	var newest int64
	var differed *Snapshot // the snapshot whose number of keys differed from the store's at the last probe
	for tick := 1; ; tick++ {
		if !wait.Sleep(ctx, transport.Jittered(viewTick)) {
			return ctx.Err()
		}
		if v.reconnected() {
			return errViewStale
		}
		if tick%viewProbeTicks != 0 {
			continue
		}
		s := v.Snapshot()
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
	}
}
