package eventwindow

import (
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A Window stores its events in chunks. A chunk is full when it has chunkEvents events, or 1/chunkShare of Limits.Bytes.
const (
	chunkEvents = 256
	chunkShare  = 16
)

// Event is *kvpb.Event, or a type that embeds it.
type Event interface {
	GetKv() *kvpb.KeyValue
	GetSub() int64
	GetLast() bool
}

func positionOf[E Event](e E) api.Position {
	return api.Position{Revision: e.GetKv().GetModRevision(), Sub: e.GetSub()}
}

// Reached returns the position of a reader that has received an event. For the last event of a revision, that is the end of the
// revision.
func Reached[E Event](e E) api.Position {
	if e.GetLast() {
		return api.End(e.GetKv().GetModRevision())
	}
	return positionOf(e)
}

// Limits bound the size of a Window. The window keeps its newest chunk of events even if that chunk alone exceeds the limits.
type Limits struct {
	Bytes  int
	Events int // 0 for no limit
}

// Window keeps the newest events of a store in memory. It stores them in chunks, and drops whole chunks, the oldest first. Only
// one goroutine may use it.
type Window[E Event] struct {
	View[E]
	limits        Limits
	events, bytes int
}

// View is the events in a Window. A copy of a View never changes, and any goroutine may read it.
type View[E Event] struct {
	from   api.Position
	full   []*chunk[E] // each chunk has events, and is never changed
	newest []E         // only appended to
	// newestBytes is the size of newest.
	newestBytes int
}

type chunk[E Event] struct {
	events []E
	bytes  int
	// keys returns the chunk's set of keys, with which a reader can skip a chunk that has no key of its range. The first call
	// builds the set.
	keys func() *KeySet
}

// New returns an empty window for the events after a position.
func New[E Event](limits Limits, from api.Position) Window[E] {
	return Window[E]{from: from, limits: limits}
}

// Reset drops all events, and continues after a position.
func (w *Window[E]) Reset(from api.Position) { *w = New[E](w.limits, from) }

// Resize sets the limit of bytes. The next Trim applies it.
func (w *Window[E]) Resize(bytes int) { w.limits.Bytes = bytes }

// Len returns the number of events.
func (w *Window[E]) Len() int { return w.events }

// Bytes returns the size of the events, plus the bytes that were passed to Charge.
func (w *Window[E]) Bytes() int { return w.bytes }

// Charge counts other memory toward the limit. A negative size releases it.
func (w *Window[E]) Charge(bytes int) { w.bytes += bytes }

// Add appends the next event. Call Trim after one or more.
func (w *Window[E]) Add(e E, bytes int) {
	if n := len(w.newest); n == chunkEvents || (n > 0 && w.newestBytes >= w.limits.Bytes/chunkShare) {
		w.full = append(w.full, newChunk(w.newest, w.newestBytes))
		w.newest, w.newestBytes = make([]E, 0, n), 0
	}
	w.newest, w.newestBytes = append(w.newest, e), w.newestBytes+bytes
	w.events, w.bytes = w.events+1, w.bytes+bytes
}

func newChunk[E Event](events []E, bytes int) *chunk[E] {
	return &chunk[E]{events: events, bytes: bytes, keys: sync.OnceValue(func() *KeySet {
		keys := make([][]byte, len(events))
		for i, e := range events {
			keys[i] = e.GetKv().GetKey()
		}
		return NewKeySet(keys)
	})}
}

// Trim drops the oldest events until the window is within its limits. It passes them to dropped,
// unless that is nil.
func (w *Window[E]) Trim(dropped func([]E)) {
	w.dropWhile(func(E) bool { return w.bytes > w.limits.Bytes || (w.limits.Events > 0 && w.events > w.limits.Events) }, dropped)
}

// DropThrough drops the full chunks that have no event after a position.
func (w *Window[E]) DropThrough(p api.Position) {
	w.dropWhile(func(last E) bool { return !positionOf(last).After(p) }, nil)
}

// dropWhile drops the oldest full chunk for as long as drop, which gets its last event, reports true.
func (w *Window[E]) dropWhile(drop func(last E) bool, dropped func([]E)) {
	before := len(w.full)
	for len(w.full) > 0 && drop(w.full[0].events[len(w.full[0].events)-1]) {
		c := w.full[0]
		w.full, w.from = w.full[1:], Reached(c.events[len(c.events)-1])
		w.events, w.bytes = w.events-len(c.events), w.bytes-c.bytes
		if dropped != nil {
			dropped(c.events)
		}
	}
	if len(w.full) < before {
		w.full = slices.Clone(w.full) // copies of the View share the old array, which would keep the dropped chunks in memory
	}
}

// From returns the position after which the view has every event that was added.
func (v *View[E]) From() api.Position { return v.from }

// After yields the events of a range after a position, in order. The range is as for keyspace.Watched.
func (v *View[E]) After(since api.Position, key, end []byte) iter.Seq[E] {
	return func(yield func(E) bool) {
		first := sort.Search(len(v.full), func(i int) bool {
			events := v.full[i].events
			return positionOf(events[len(events)-1]).After(since)
		})
		for i := first; i <= len(v.full); i++ {
			events := v.candidates(i, key, end)
			start := sort.Search(len(events), func(i int) bool { return positionOf(events[i]).After(since) })
			for _, e := range events[start:] {
				if keyspace.Watched(key, end, e.GetKv().GetKey()) && !yield(e) {
					return
				}
			}
		}
	}
}

// Last returns the position of the last event of a range, or From if the view has none.
func (v *View[E]) Last(key, end []byte) api.Position {
	for i := len(v.full); i >= 0; i-- {
		for _, e := range slices.Backward(v.candidates(i, key, end)) {
			if keyspace.Watched(key, end, e.GetKv().GetKey()) {
				return positionOf(e)
			}
		}
	}
	return v.from
}

// candidates returns the events of chunk i, or nil if the chunk is known to have no key in the range. The index len(v.full)
// stands for the newest chunk, which is not full yet.
func (v *View[E]) candidates(i int, key, end []byte) []E {
	switch {
	case i == len(v.full):
		return v.newest
	case len(key) > 0 && !v.full[i].keys().Overlaps(key, end):
		return nil
	}
	return v.full[i].events
}
