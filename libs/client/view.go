package client

import (
	"context"
	"sync"

	"github.com/kvorum/kvorum/libs/api"
)

var errViewClosed = api.Errorf(api.KindUnavailable, "the view was closed")

// View is a local copy of a span that follows the store. It is always at one whole revision:
// a transaction is visible entirely or not at all. Like any cache, it may be behind.
//
// A View reads all keys of its span again when it cannot continue from its revision: after a compaction, a restore or a
// reconnect, or when another store answers. Only then can its revision decrease. During an outage, it keeps its last snapshot. A
// View ends with its context, with Close, with its Client, or with an error that retrying cannot fix, such as
// ErrPermissionDenied.
type View struct {
	c      *Client
	span   Span
	report func(error)
	cancel context.CancelCauseFunc
	done   chan struct{}

	// Owned by the goroutine of run.
	connection uint64 // the connection's count of reconnects before the last read of the span
	store      *pin   // the store that answered the last read of the span
	failing    bool

	mu      sync.Mutex
	current *Snapshot
	changed chan struct{} // closed when current is replaced
	err     error         // set before done is closed
}

// ViewOption configures a View.
type ViewOption func(*View)

// OnViewError calls report with each temporary error that keeps the view from following the store, and with nil when the view has
// recovered. The view does not advance while report runs.
func OnViewError(report func(error)) ViewOption { return func(v *View) { v.report = report } }

// View reads a span and keeps following it until ctx ends. The first snapshot contains every
// write that was acknowledged before the call. The whole span must fit in memory.
func (c *Client) View(ctx context.Context, s Span, opts ...ViewOption) (*View, error) {
	v := &View{c: c, span: s, report: func(error) {}, done: make(chan struct{}), changed: make(chan struct{})}
	for _, o := range opts {
		o(v)
	}
	if err := v.read(ctx); err != nil {
		return nil, err
	}
	ctx, v.cancel = context.WithCancelCause(ctx)
	go func() {
		v.err = v.run(ctx)
		v.cancel(v.err)
		close(v.done)
	}()
	return v, nil
}

// Snapshot returns the newest snapshot, also after the view has ended.
func (v *View) Snapshot() *Snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current
}

// Next waits until the view has a snapshot other than seen, and returns the newest snapshot. That snapshot's revision can be
// lower than the revision of seen: see View. After the view has read its span again, the new snapshot may have the same keys as
// seen. A slow caller skips revisions; use Watch to get each of them. Once the view has ended, Next returns the reason.
func (v *View) Next(ctx context.Context, seen *Snapshot) (*Snapshot, error) {
	for {
		v.mu.Lock()
		current, changed := v.current, v.changed
		v.mu.Unlock()
		if current != seen {
			return current, nil
		}
		select {
		case <-changed:
		case <-v.done:
			return nil, v.err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Close ends the view, and waits until it has stopped.
func (v *View) Close() {
	v.cancel(errViewClosed)
	<-v.done
}

func (v *View) publish(s *Snapshot) {
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.changed)
	v.current, v.changed = s, make(chan struct{})
}
