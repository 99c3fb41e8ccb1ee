package hub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
)

// large bounds the memory that watches use for large revisions: those whose events take more than one page of the history.
//
// A client resumes after the last revision for which it has an event, so a revision must be sent as one response. A client that
// accepts fragments gets the revision page by page. For other clients, the whole revision is encoded into one response, for one
// watch at a time. gRPC keeps that response until the client has read it, and its memory counts against bytesMax until then.
type large struct {
	revisionBytes, bytesMax int
	patience                time.Duration
	garbage                 budget.Garbage

	gathers  chan struct{} // a semaphore for the watches that gather events
	encoding chan struct{} // a lock that a watch holds while it encodes; guards the fields below

	held []heldPart
	last struct { // the last result of encode, for other watches of the same scope
		key     largeKey
		batch   weak.Pointer[Batch]
		tooMany bool
	}
}

type heldPart struct {
	memory weak.Pointer[byte]
	bytes  int
	unsent *atomic.Int32 // the number of unsent responses that use the part's batch
}

type largeKey struct {
	scope
	revision   int64
	generation uint64
	compacted  bool
}

func newLarge() large {
	return large{revisionBytes: revisionBytes, bytesMax: largeBytes, patience: largePatience, gathers: make(chan struct{}, gathersMax), encoding: make(chan struct{}, 1)}
}

var errNoMemory = errors.New("the revision does not fit into memory")

// revision reads the events of one large revision for a watch, page by page.
type revision struct {
	watch      *watch
	number     int64
	generation uint64
	compacted  bool          // the events' previous values are compacted, so an earlier encoding must not be used
	events     []*kvpb.Event // read, but not yet passed to the watch; never empty
	after      api.Position
}

func (r *revision) whole() bool { return wholeUpTo(r.after) >= r.number }

// next returns the events of the next page, which may be none.
func (r *revision) next(ctx context.Context) ([]*kvpb.Event, error) {
	page, err := r.watch.page(ctx, r.after, r.number)
	if err != nil {
		return nil, err
	} else if r.generation != r.watch.stream.hub.Generation() {
		return nil, errReset
	}
	r.after = position.From(page.Through)
	return slices.DeleteFunc(page.Events, func(e *kvpb.Event) bool { return e.Kv.ModRevision > r.number }), nil
}

// gather reads pages until the revision is complete, or its events exceed revisionBytes.
func (r *revision) gather(ctx context.Context) error {
	l := &r.watch.stream.hub.large
	select {
	case l.gathers <- struct{}{}:
		defer func() { <-l.gathers }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for size := eventsBytes(r.events); !r.whole() && size <= l.revisionBytes; {
		events, err := r.next(ctx)
		if err != nil {
			return err
		}
		r.events, size = append(r.events, events...), size+eventsBytes(events)
	}
	return nil
}

// each calls fn with the events part by part.
func (r *revision) each(ctx context.Context, fn func(part *Batch, more bool) error) error {
	for !r.whole() {
		events, err := r.next(ctx)
		if err == nil && len(events) > 0 {
			err = fn(newBatch(r.events, r.watch.prev), true)
			r.events = events
		}
		if err != nil {
			return err
		}
	}
	return fn(newBatch(r.events, r.watch.prev), false)
}

// readRevision reads the rest of a large revision, after a watch that is catching up has read its first page. It returns the
// message for the watch.
func (w *watch) readRevision(ctx context.Context, r *revision) Message {
	var b *Batch
	first := *r // only the first page is kept while the watch waits for large.encoding
	err := r.gather(ctx)
	switch {
	case err != nil:
	case r.whole():
		b = newBatch(r.events, w.prev)
	case w.fragment && w.stream.Fragments:
		b = &Batch{unread: r, last: r.number}
	default:
		*r = first
		r.events = slices.Clone(r.events)
		b, err = w.stream.hub.large.encode(ctx, r)
	}
	switch {
	case errors.Is(err, errNoMemory): // cancel the watch as compacted, so that the client lists the range again
		m := w.cancel(fmt.Sprintf("kvorum: the events of revision %d do not fit into the %d MiB for large responses: list the range again, or watch with fragment", r.number, largeBytes>>20))
		m.Compacted = r.number + 1
		return m
	case err != nil:
		return w.failed(ctx, err)
	}
	w.next, w.after = r.number+1, api.End(r.number)
	return w.events(b, r.number)
}

// encode reads and encodes a whole revision, unless another watch has just done that.
func (l *large) encode(ctx context.Context, r *revision) (*Batch, error) {
	select {
	case l.encoding <- struct{}{}:
		defer func() { <-l.encoding }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	key := largeKey{r.watch.scope, r.number, r.generation, r.compacted}
	if b := l.last.batch.Value(); l.last.key == key && b != nil {
		b.unsent.Add(1)
		return b, nil
	} else if l.last.key == key && l.last.tooMany {
		return nil, errNoMemory
	}
	b, size := &Batch{last: r.number, unsent: new(atomic.Int32)}, 0
	b.unsent.Store(1)
	err := r.each(ctx, func(part *Batch, _ bool) error {
		wire, _ := part.Wire()
		size += len(wire)
		if size > l.bytesMax || !l.garbage.Await(ctx, l.patience, func() bool { return l.fits(len(wire)) }, nil) {
			return errNoMemory
		}
		wire = bytes.Clone(wire) // drops the spare capacity
		b.parts, l.held = append(b.parts, wire), append(l.held, heldPart{weak.Make(&wire[0]), len(wire), b.unsent})
		return nil
	})
	l.last.key, l.last.batch, l.last.tooMany = key, (weak.Pointer[Batch]{}), size > l.bytesMax
	if err != nil {
		b.Sent()
		return nil, err
	}
	l.last.batch = weak.Make(b)
	return b, nil
}

func (l *large) fits(size int) bool {
	l.held = slices.DeleteFunc(l.held, func(p heldPart) bool { return p.memory.Value() == nil })
	for _, p := range l.held {
		if p.unsent.Load() > 0 {
			size += p.bytes
		}
	}
	return size <= l.bytesMax
}
