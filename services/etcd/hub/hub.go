package hub

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Source is the store that a Hub follows.
type Source interface {
	// Revision is a revision that the store has reached, and that of its users: 0 while
	// everybody may read everything.
	Revision(ctx context.Context) (revision int64, users uint64, err error)
	// Follow gives every event after a position, with the states before, page by
	// page, and pages without events from time to time. It returns an error of
	// api.KindCompacted if what follows is compacted, and whatever handle returns.
	Follow(ctx context.Context, after api.Position, handle func(*kvpb.FeedResponse) error) error
	// Page asks for one page of the history.
	Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error)
	// Seen are the newest revision and the newest compaction that any client of
	// this process was told of.
	Seen() (revision, compacted int64)
}

// Hub follows a store for the watches of many streams.
type Hub struct {
	// ProgressBeforeCompaction sends progress to every quiet watch before compaction passes
	// it, not only to those with Spec.Notify. Set it before Run.
	ProgressBeforeCompaction bool

	source Source
	log    *slog.Logger
	needed wait.Signal     // holds one when the first stream comes
	reads  *fair.Semaphore // one for each question that is under way
	share  atomic.Int64    // of each stream in queuesBytes
	large  large
	bounds bounds

	generation atomic.Uint64 // written with mu held

	mu       sync.Mutex
	open     map[*Stream]struct{}
	followed uint64 // the generation that Run follows
	unfollow context.CancelCauseFunc
	index    index
	window   window
	handouts handouts
	demanded time.Time            // when a watch was last behind, or lost its stream
	at       int64                // all events up to here were given to the live watches
	compact  int64                // the compacted revision, as the feed knows it
	users    uint64               // the revision of the users, likewise
	asking   map[*Stream]struct{} // those that wait for progress
	begun    chan struct{}        // closed while the store is followed, so that at is known
	streams  int
	unused   time.Time     // since when there are none
	partial  []*kvpb.Event // of a revision whose rest is to come; Run's
	touched  []*topic      // of the page that is being given out; Run's
}

// errUnused ends the following when nobody watches.
var errUnused = errors.New("nobody watches")

// New makes a hub; Run has to be called for it to do anything.
func New(source Source, log *slog.Logger) *Hub {
	b := newBounds()
	return &Hub{bounds: b, source: source, log: log, needed: wait.NewSignal(), reads: fair.NewSemaphore(b.reads),
		index: newIndex(), begun: make(chan struct{}), asking: make(map[*Stream]struct{}),
		open: make(map[*Stream]struct{}), unfollow: func(error) {}, large: newLarge()}
}

// Run follows the store whenever there are streams, until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.needed:
		}
		for ctx.Err() == nil && !errors.Is(h.follow(ctx), errUnused) {
		}
		h.releaseHistory(ctx)
	}
}

// follow follows the store from where it stands now. It returns when there is no
// use any more, or when what follows cannot be had: then the watches are late.
func (h *Hub) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	h.mu.Lock()
	h.followed, h.unfollow = h.Generation(), cancel
	h.mu.Unlock()
	at, users, err := h.source.Revision(ctx)
	retry := wait.Backoff{First: pauseMin, Max: pauseMax}
	for err != nil {
		if !retry.Sleep(ctx) {
			return ctx.Err()
		}
		at, users, err = h.source.Revision(ctx)
	}
	h.begin(at, users)
	err = h.source.Follow(ctx, api.End(at), h.take)
	for errors.Is(err, errLarge) {
		if at, err = h.pass(ctx); err == nil {
			err = h.source.Follow(ctx, api.End(at), h.take)
		}
	}
	if ctx.Err() == nil && !errors.Is(err, errUnused) {
		h.log.Warn("cannot resume the event feed: all watches catch up from the history", "error", err)
		wait.Sleep(ctx, pauseMin) // whatever it is, it is not to be had a thousand times a second
	}
	return err
}

// begin has the hub stand at a revision, with nothing in its window.
func (h *Hub) begin(at int64, users uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.followed != h.Generation() {
		return
	}
	for _, t := range h.index.topics {
		for len(t.watches) > 0 {
			w := t.watches[len(t.watches)-1]
			w.fallBehind(max(w.next, h.at+1))
		}
	}
	h.at, h.users, h.window, h.partial = at, users, newWindow(at), nil
	h.handouts = handouts{} // users may be older than their events: see revised
	for s := range h.asking {
		s.tell()
	}
	if !h.hasBegun() {
		close(h.begun)
	}
}

// take takes a page of the feed.
func (h *Hub) take(p *kvpb.FeedResponse) error {
	events, partial, through := divide(append(h.partial, p.Events...), p.Through)
	h.partial = partial
	at := wholeUpTo(through)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.followed != h.Generation() {
		return errReset
	}
	if p.AuthRevision != h.users {
		h.revised(p.AuthRevision)
	}
	if at > h.at {
		h.give(events, at)
		for s := range h.asking {
			s.tell()
		}
	}
	h.trim()
	// Progress before the hub has reached the compacted revision would not help a client to resume.
	if p.Compacted > h.compact && p.Compacted <= h.at+1 {
		h.compacted(p.Compacted)
	}
	if h.streams == 0 && time.Since(h.unused) > idleAfter {
		h.begun = make(chan struct{})
		h.window, h.handouts = window{}, handouts{}
		return errUnused
	}
	if eventsBytes(partial) > h.large.revisionBytes {
		return errLarge
	}
	return nil
}

// give gives whole revisions, up to at, to the live watches.
func (h *Hub) give(events []*kvpb.Event, at int64) {
	h.at = at
	h.window.add(events)
	for _, e := range events {
		h.touched = h.index.match(e, h.touched)
	}
	for _, t := range h.touched {
		b := newBatch(t.events, t.prev)
		t.events = nil
		// From the last on: one that falls behind takes its place out.
		for i := len(t.watches) - 1; i >= 0; i-- {
			t.watches[i].give(b, at)
		}
	}
	clear(h.touched)
	h.touched = h.touched[:0]
}

// trim keeps many events only while watches may need them. The nodes have the recent ones too.
func (h *Hub) trim() {
	if time.Since(h.demanded) < demandLasts {
		h.window.trim(h.bounds.window)
		return
	}
	h.window.trim(windowBytesMin)
	h.handouts = handouts{}
}

// compacted takes a compaction. A client whose range is quiet would go on from what is
// gone if its connection broke, so it hears of progress: before the next compaction,
// which is taken to go no more than twice as far as this one. Clients that did not ask
// for progress may not expect a response without events.
func (h *Hub) compacted(revision int64) {
	next := revision + 2*(revision-h.compact)
	h.compact = revision
	for _, t := range h.index.topics {
		for _, w := range t.watches {
			if (w.notify || h.ProgressBeforeCompaction) && w.begun() && w.resume < next && w.resume <= h.at {
				w.progress()
			}
		}
	}
}

// page is about how much a late watch is given at once: no more than the share of
// its stream, which holds it until its client has taken it.
func (h *Hub) page() int { return min(pageBytes, int(h.share.Load())) }

// await waits until the hub knows where it stands.
func (h *Hub) await(ctx context.Context) error {
	for {
		h.mu.Lock()
		begun := h.begun
		h.mu.Unlock()
		select {
		case <-begun:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
