package client

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

var errViewClosed = api.Errorf(api.KindUnavailable, "the view was closed")

// View is a local copy of a span that follows the store. It is always at one whole revision:
// a transaction is visible entirely or not at all. Like any cache, it may be behind.
//
// A View reads all keys of its span again when it cannot continue from its revision: after a compaction, a restore or a
// reconnect, or when another store answers. Only then can its revision decrease. During an outage, it keeps its last snapshot: see
// Err, Age and CacheFile. A View ends with its context, with Close, with its Client, or with an error that retrying cannot
// fix, such as ErrPermissionDenied.
type View struct {
	c      *Client
	span   Span
	report func(error)
	cache  *viewCache // nil without CacheFile
	cancel context.CancelCauseFunc
	done   chan struct{}

	// Owned by the goroutine of run.
	connection uint64 // the connection's count of reconnects before the last read of the span
	store      *pin   // the store that answered the last read of the span

	mu      sync.Mutex
	current viewState
	changed chan struct{} // closed when the snapshot is replaced
	err     error         // see Err; it is final once done is closed
}

// viewState is what a view serves.
type viewState struct {
	snapshot  *Snapshot
	confirmed time.Time // the snapshot has every write that was acknowledged before this time
	fromCache bool
}

// ViewOption configures a View.
type ViewOption func(*View)

// OnViewError calls report with each temporary error that keeps the view from following the store, and with nil when the view has
// recovered. A lost connection is reported at once. The view does not advance while report runs.
func OnViewError(report func(error)) ViewOption { return func(v *View) { v.report = report } }

// View reads a span and keeps following it until ctx ends. The first snapshot contains every
// write that was acknowledged before the call, unless it comes from a CacheFile. The whole span must fit in memory.
func (c *Client) View(ctx context.Context, s Span, opts ...ViewOption) (*View, error) {
	v := &View{c: c, span: s, report: func(error) {}, done: make(chan struct{}), changed: make(chan struct{})}
	for _, o := range opts {
		o(v)
	}
	outage, err := v.open(ctx)
	if err != nil {
		return nil, err
	}
	v.setErr(outage)
	ctx, v.cancel = context.WithCancelCause(ctx)
	var caching sync.WaitGroup
	ended := make(chan struct{})
	if v.cache != nil {
		caching.Go(func() { v.cache.keep(v, ended) })
	}
	go func() {
		err := v.run(ctx, outage)
		v.setErr(err)
		v.cancel(err)
		close(ended)
		caching.Wait()
		close(v.done)
	}()
	return v, nil
}

// open gets the first snapshot. If that comes from the cache file, outage says why.
func (v *View) open(ctx context.Context) (outage, err error) {
	if v.cache == nil {
		return nil, v.read(ctx)
	}
	if err := cmp.Or(v.span.check(), v.cache.load()); err != nil {
		return nil, err
	}
	cached := v.cache.stored.fromCache
	if cached {
		err = v.c.conn.StillOffline()
	}
	if err == nil {
		err = v.read(ctx)
	}
	switch {
	case err == nil:
		if err := v.cache.save(v.state()); !cached {
			return nil, err
		}
		return nil, nil // after a failure, keep tries again and reports it
	case !cached || !api.KindOf(err).Retryable() || ctx.Err() != nil || v.c.conn.Over():
		return nil, err
	}
	v.publish(v.cache.stored)
	return err, nil
}

// Snapshot returns the newest snapshot, also after the view has ended.
func (v *View) Snapshot() *Snapshot { return v.state().snapshot }

// Err returns why the view does not follow the store at the moment, or why it has ended. It is nil otherwise.
func (v *View) Err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.err
}

// Age returns how old the newest snapshot may be: it has every write that was acknowledged longer ago. The view confirms that
// with a linearizable read every few seconds, so its age stays below about ten seconds unless something is wrong.
func (v *View) Age() time.Duration {
	confirmed := v.state().confirmed
	return max(time.Since(confirmed), time.Since(confirmed.Round(0))) // only the wall clock runs while the machine is suspended
}

// FromCache reports whether the newest snapshot is that of the CacheFile, because no node has answered yet.
func (v *View) FromCache() bool { return v.state().fromCache }

// Next waits until the view has a snapshot other than seen, and returns the newest snapshot. That snapshot's revision can be
// lower than the revision of seen: see View. After the view has read its span again, the new snapshot may have the same keys as
// seen. A slow caller skips revisions; use Watch to get each of them. Once the view has ended, Next returns the reason.
func (v *View) Next(ctx context.Context, seen *Snapshot) (*Snapshot, error) {
	for {
		v.mu.Lock()
		current, changed := v.current.snapshot, v.changed
		v.mu.Unlock()
		if current != seen {
			return current, nil
		}
		select {
		case <-changed:
		case <-v.done:
			return nil, v.Err()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Close ends the view, and waits until it has stopped and its CacheFile is written.
func (v *View) Close() {
	v.cancel(errViewClosed)
	<-v.done
}

func (v *View) state() viewState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current
}

func (v *View) publish(s viewState) { v.update(func(current *viewState) { *current = s }) }

// update changes the view's state, and notifies whoever waits for that.
func (v *View) update(change func(*viewState)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	before := v.current.snapshot
	if change(&v.current); v.current.snapshot != before {
		close(v.changed)
		v.changed = make(chan struct{})
	}
	if v.cache != nil {
		v.cache.due.Notify()
	}
}

func (v *View) setErr(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.err = err
}
