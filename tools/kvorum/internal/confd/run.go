package confd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

const (
	// turnTimeout is how long the update of one template resource waits for the update of another. Resources are updated one at a
	// time, because they often reload the same program, but an update that hangs must not block the others.
	turnTimeout = 5 * time.Second
	// reopenPause is the pause before another attempt to read a resource's keys.
	reopenPause = time.Second
)

var errDisconnected = api.Errorf(api.KindUnavailable, "the connection is closed")

// Once updates each resource once, in order. It continues after a resource has failed, unless the cluster is unavailable.
//
// A reload that is still due from an earlier run is retried, but its failure does not make Once fail. confd succeeds once the
// files are up to date, and containers rely on that: they repeat the command until it succeeds, and only then start the server
// that is to be reloaded.
func (rs *Resources) Once(ctx context.Context, c *client.Client) error {
	failed := rs.invalid
	for _, r := range rs.valid {
		err := r.once(ctx, c)
		if api.KindOf(err).Retryable() {
			return err // the other resources would wait for the same timeout
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, new(staleReloadError)):
			r.logf("%s is up to date, but its reload is still due: %v", r.file.Path, err)
		case err != nil:
			r.logf("%v", err)
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d resources failed", failed, rs.invalid+len(rs.valid))
	}
	return nil
}

// once updates one resource. It reads the keys while it holds the file's lock, so that it never replaces a newer version of the
// file.
func (r *resource) once(ctx context.Context, c *client.Client) error {
	prefixes, err := r.permitted(ctx, c)
	if err != nil {
		return err
	}
	unlock, err := r.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	keys, err := keyset.Read(ctx, c, prefixes)
	if err != nil {
		return err
	}
	return r.update(ctx, keys)
}

// Follow keeps the resources up to date until ctx ends or the connection is closed. Their first
// updates are in order. After each interval, it reads conf.d again.
func (rs *Resources) Follow(ctx context.Context, c *client.Client) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	pool := &workers{config: rs.config, client: c, fail: fail, turn: make(chan struct{}, 1), stops: map[*resource]context.CancelFunc{}}
	defer pool.running.Wait()
	rescan := time.Tick(*rs.config.Interval) // nil without an interval
	for {
		pool.adjust(ctx, rs.valid)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-rescan:
		}
		if err := rs.scan(); err != nil {
			rs.report(fmt.Sprintf("the resources stay as they are: %v", err))
		}
	}
}

// workers has a worker for each resource.
type workers struct {
	config  Config
	client  *client.Client
	fail    context.CancelCauseFunc // ends all workers
	turn    chan struct{}
	stops   map[*resource]context.CancelFunc
	running sync.WaitGroup
}

// adjust stops the workers of resources that are gone, and starts workers for new resources, in order. It does not wait for a
// worker to stop, because the lock on the output file makes a new worker for the same file wait.
func (p *workers) adjust(ctx context.Context, resources []*resource) {
	for r, stop := range p.stops {
		if !slices.Contains(resources, r) {
			stop()
			delete(p.stops, r)
			r.logf("the resource was changed or removed; its earlier definition no longer updates %s", r.file.Path)
		}
	}
	for _, r := range resources {
		if p.stops[r] == nil {
			p.start(ctx, r)
		}
	}
}

// start starts a worker, and returns after its first update or after turnTimeout.
func (p *workers) start(ctx context.Context, r *resource) {
	ctx, p.stops[r] = context.WithCancel(ctx)
	attempted := make(chan struct{})
	w := &worker{resource: r, config: p.config, turn: p.turn, attempted: sync.OnceFunc(func() { close(attempted) })}
	p.running.Go(func() {
		if err := w.run(ctx, p.client); ctx.Err() == nil {
			p.fail(err)
		}
	})
	select {
	case <-attempted:
	case <-time.After(turnTimeout):
	}
}

// worker follows the keys of one resource.
type worker struct {
	*resource
	config    Config
	turn      chan struct{} // a semaphore that all workers share, held during an update
	attempted func()        // reports that an update has succeeded or failed
}

func (w *worker) run(ctx context.Context, c *client.Client) error {
	for logged := ""; ; {
		err := w.follow(ctx, c)
		w.attempted()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case c.Conn().IsClosed():
			return errDisconnected
		case err.Error() != logged:
			logged = err.Error()
			w.logf("retrying: %v", err)
		}
		wait.Sleep(ctx, reopenPause)
	}
}

// follow updates the resource whenever its keys change. It returns when the keys can no longer be watched, or ctx ends.
func (w *worker) follow(ctx context.Context, c *client.Client) error {
	prefixes, err := w.permitted(ctx, c)
	if err != nil {
		return err
	}
	view, err := keyset.Follow(ctx, c, prefixes, w.logf)
	if err != nil {
		return err
	}
	defer view.Close()
	schedule := filesync.Schedule{Debounce: w.config.Debounce, Interval: *w.config.Interval, Logf: w.logf}
	return schedule.Follow(ctx, view, w.updateInTurn)
}

func (w *worker) updateInTurn(ctx context.Context, keys keyset.Set) error {
	defer w.attempted()
	unlock, err := w.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-time.After(turnTimeout):
	case <-ctx.Done():
	}
	if ctx.Err() != nil { // the resource may have been replaced by one that has already written the file
		return ctx.Err()
	}
	return w.update(ctx, keys)
}

// permitted returns the prefixes to read for the resource. In the resource's setting "keys", the entry /app selects all keys that
// begin with /app. But a role usually grants only /app/, so if reading /app is denied, /app/ is read instead.
func (r *resource) permitted(ctx context.Context, c *client.Client) ([]string, error) {
	prefixes := slices.Clone(r.prefixes)
	for i, prefix := range prefixes {
		_, err := c.Range(ctx, client.Prefix(prefix), client.CountOnly())
		if errors.Is(err, client.ErrPermissionDenied) && !strings.HasSuffix(prefix, "/") {
			prefixes[i] += "/"
			if _, err = c.Range(ctx, client.Prefix(prefixes[i]), client.CountOnly()); err == nil {
				r.logf("reading only the keys below %s: the user may not read all that begin with %s", prefixes[i], prefix)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", prefix, err)
		}
	}
	return prefixes, nil
}
