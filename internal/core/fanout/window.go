package fanout

import (
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// window holds the most recent events in memory. It belongs to one goroutine. The Views that it returns do not change, and any
// goroutine may read them.
type window struct {
	events  eventwindow.Window[*kvpb.Event]
	to      api.Position
	extents extents
}

// View is an immutable snapshot of the most recent events in memory. It has every event after From and up to Through.
type View struct {
	events  eventwindow.View[*kvpb.Event]
	through api.Position
	extents extents
}

func newWindow(events, bytes int, start api.Position) *window {
	limits := eventwindow.Limits{Bytes: bytes, Events: events}
	return &window{events: eventwindow.New[*kvpb.Event](limits, start), to: start, extents: extents{small: events / largeShare}}
}

func (w *window) through() api.Position { return w.to }

// add appends events, which must follow the window's last position.
func (w *window) add(events []*kvpb.Event) {
	for _, e := range events {
		w.events.Add(e, eventBytes(e))
		w.extents.add(w.to, e)
		w.to = Reached(e)
	}
	w.events.Trim(nil)
}

// reach records that there are no further events up to through.
func (w *window) reach(through api.Position) {
	if through.After(w.to) {
		w.to = through
	}
}

func (w *window) view() *View {
	return &View{events: w.events.View, through: w.to, extents: w.extents}
}

// From is the position after which the view has every event.
func (v *View) From() api.Position { return v.events.From() }

// Through is the position up to which everything was published.
func (v *View) Through() api.Position { return v.through }

// Query asks for the events of a range after a position.
type Query struct {
	Range Range
	Since api.Position
	Limit int // the maximum number of events
	Bytes int // the page ends before it exceeds this size, but has at least one event
}

// Page is a part of the history. The events are shared: do not change them.
type Page struct {
	Events []*kvpb.Event
	// Through is the position up to which Events has every event of the range after Query.Since.
	Through api.Position
	// More says that the view has events after Through, or that Through is inside a revision whose remaining events are not
	// published yet.
	More bool
}

// History returns the page for a query. It returns false if the view does not reach back to q.Since; the caller must then ask the
// nodes. If q.Since is beyond the view, the page is empty and ends at q.Since. A page without More never ends inside a revision.
func (v *View) History(q Query) (Page, bool) {
	if v.From().After(q.Since) && !mutant.Is(mutant.WindowOverflow) {
		return Page{}, false
	}
	page := Page{Through: q.Since}
	bytes := 0
	for e := range v.events.After(q.Since, q.Range.Key, q.Range.End) {
		bytes += eventBytes(e)
		if len(page.Events) > 0 && (len(page.Events) >= q.Limit || bytes > q.Bytes) {
			page.More = true
			return page, true
		}
		page.Events = append(page.Events, e)
		page.Through = Reached(e)
	}
	return v.finish(page), true
}

// finish ends a page whose range has no further events in the view.
func (v *View) finish(page Page) Page {
	page.Through = later(page.Through, v.through)
	page.More = wholeUpTo(page.Through) != page.Through
	return page
}

// Last returns the position of the last event in a range. If the view has no such event, it returns the view's start, which is an
// upper bound.
func (v *View) Last(r Range) api.Position { return v.events.Last(r.Key, r.End) }
