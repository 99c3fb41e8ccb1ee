package hub

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// watch is one watch. While it is late its stream's reader has next, resume, users,
// after and pause; everything else is guarded by the hub's lock.
type watch struct {
	scope
	id     int64
	stream *Stream
	next   int64  // nothing of an earlier revision is to be given
	resume int64  // from where its client would go on after a lost connection
	topic  *topic // nil while it is late, and when it is gone
	place  int    // in topic.watches
	notify bool
	heard  bool   // something since the last interval
	users  uint64 // see Spec

	fragment bool  // see Spec
	created  int64 // the newest revision when the watch was created; see Hider

	after api.Position // as far as it has read the history
	retry wait.Backoff // see wait
}

// give gives a live watch some events of the revisions up to at. If its stream
// has no room, it is late from there on.
func (w *watch) give(b *Batch, at int64) {
	if w.next > b.first() { // it begins in the future, or read ahead
		if b = b.since(w.next); b == nil {
			return
		}
	}
	w.heard = true
	if !w.stream.offer(w.events(b, at)) {
		w.fallBehind(b.first())
	}
}

// events tells of a batch of the revisions up to at.
func (w *watch) events(b *Batch, at int64) Message {
	w.resume = b.last + 1
	return Message{Kind: Events, Watch: w.id, Revision: at, Batch: b, Fragment: w.fragment}
}

// begun: the store has reached the revision before the first that the watch wants.
// Progress below that would have its client go on there after a lost connection,
// and get what it never asked for.
func (w *watch) begun() bool { return w.next <= w.stream.hub.at+1 }

// progress tells the client of a live watch where it stands, if there is room.
func (w *watch) progress() {
	at := w.stream.hub.at
	if w.stream.offer(Message{Kind: Progress, Watch: w.id, Revision: at}) {
		w.resume = at + 1
	}
}

// fallBehind makes a live watch a late one that needs what comes from a revision
// on.
func (w *watch) fallBehind(next int64) {
	s := w.stream
	s.hub.index.remove(w)
	s.late++
	s.hub.demanded = time.Now()
	w.next, w.after = next, api.End(next-1)
	s.put(Message{begins: w})
}

// leave ends a watch.
func (w *watch) leave() {
	s := w.stream
	delete(s.watches, w.id)
	if w.topic != nil {
		s.hub.index.remove(w)
	} else {
		s.late--
	}
	s.tell()
}

// forward brings a late watch a step forward: it joins the live ones if what it
// needs is at hand, else it reads a page of the history. The message may be none.
func (w *watch) forward(ctx context.Context) Message {
	users := w.stream.hub.Users()
	m, done := w.authorize(ctx, users), false
	if m.Kind == None { // join checks the authorization itself, and also ends a watch that its client has canceled
		if m, done = w.join(); !done && m.Kind == None && w.authorized(users) {
			m = w.read(ctx)
		}
		if m.Kind == Canceled && m.Refused == "" { // join and read only report a compaction
			m = w.overtaken(ctx, m.Compacted)
		}
	}
	if !done && m.Kind != Canceled {
		w.stream.mu.Lock()
		w.stream.line = append(w.stream.line, w)
		w.stream.mu.Unlock()
	}
	return m
}

// join gives a late watch what the window has for it, and makes it a live one
// when that is all. It is done when the watch is not late any more.
func (w *watch) join() (m Message, done bool) {
	s, h := w.stream, w.stream.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.closed || s.watches[w.id] != w {
		return m, true
	}
	defer func() {
		if !done { // also if it reads the history: the window must reach back to where that will end
			h.demanded = time.Now()
		}
	}()
	if !w.authorized(h.users) {
		return m, false
	}
	_, compacted := h.source.Seen()
	if compacted = max(compacted, h.compact); w.next < compacted {
		return Message{Kind: Canceled, Compacted: compacted}, false
	}
	if w.mustAskStore() {
		return m, false
	}
	// What others were given may have states that are compacted now.
	cut := w.prev && w.next == compacted
	if o := h.handouts.find(&w.scope, w.next); o != nil && !cut {
		w.next, w.after = o.upTo+1, api.End(o.upTo)
		return w.events(o.batch, o.upTo), false
	}
	if !h.window.has(w.next, &w.scope) {
		return m, false
	}
	from := w.next
	events, next := h.window.since(from, &w.scope, h.page())
	upTo := next - 1
	if next == 0 {
		upTo, done = h.at, true
		h.index.add(w)
		s.late--
		s.tell() // into the queue, behind these events
	}
	w.next, w.after = max(from, upTo+1), api.End(upTo)
	if len(events) == 0 {
		return m, done
	}
	w.heard = true
	b := newBatch(forget(events, compacted), w.prev)
	if !cut {
		h.handouts.add(handout{w.scope, from, upTo, b}, h.bounds.window)
	}
	return w.events(b, upTo), done
}

// read asks the store for the next page of a late watch.
func (w *watch) read(ctx context.Context) Message {
	generation := w.stream.hub.Generation()
	page, err := w.page(ctx, w.after, w.next)
	if err != nil {
		return w.failed(ctx, err)
	}
	w.retry.Reset()
	if m := w.authorize(ctx, page.AuthRevision); m.Kind != None || !w.authorized(page.AuthRevision) {
		return m
	}
	events, partial, after := divide(page.Events, page.Through)
	if len(partial) > 0 && len(events) == 0 {
		number := partial[0].Kv.ModRevision
		return w.readRevision(ctx, &revision{watch: w, number: number, generation: generation, compacted: number <= page.Compacted, events: partial, after: after})
	}
	if w.after = after; len(partial) > 0 { // the next page begins with that revision
		w.after = api.End(partial[0].Kv.ModRevision - 1)
	}
	w.next = max(w.next, wholeUpTo(w.after)+1)
	if len(events) == 0 {
		return Message{}
	}
	return w.events(newBatch(events, w.prev), w.next-1)
}

// failed handles an error of the store. The watch stays where it is.
func (w *watch) failed(ctx context.Context, err error) Message {
	switch e, _ := errors.AsType[*api.Error](err); api.KindOf(err) {
	case api.KindCompacted:
		if api.IsPurged(err) { // with a reason, because the range has changed and the watch cannot resume
			m := w.cancel("kvorum: the watch would return a purged value: list the range again")
			m.Compacted = e.Compacted
			return m
		}
		return Message{Kind: Canceled, Compacted: e.Compacted}
	case api.KindTooLarge: // the next event does not fit through a leaf link
		return w.cancel("kvorum: " + e.Message)
	}
	w.wait(ctx)
	return Message{}
}

// wait waits after a failure, longer each time.
func (w *watch) wait(ctx context.Context) {
	w.retry.First, w.retry.Max = pauseMin, pauseMax
	w.retry.Sleep(ctx)
}

// forget leaves out the states before the events up to the compacted revision. Others
// may have the events as they are.
func forget(events []*kvpb.Event, compacted int64) []*kvpb.Event {
	for i, e := range events {
		if e.Kv.ModRevision > compacted {
			break
		}
		events[i] = &kvpb.Event{Type: e.Type, Kv: e.Kv, Sub: e.Sub, Last: e.Last, Expired: e.Expired}
	}
	return events
}

// page reads the events that the watch wants after a position, for a client that needs the revision next.
func (w *watch) page(ctx context.Context, after api.Position, next int64) (*kvpb.FeedResponse, error) {
	h := w.stream.hub
	if !h.reads.Acquire(ctx, fair.SenderOf(ctx)) {
		return nil, ctx.Err()
	}
	defer h.reads.Release()
	request := &kvpb.FeedRequest{
		After: position.Wire(after),
		Key:   []byte(w.key), RangeEnd: []byte(w.end), PrevKv: w.prev, MaxBytes: int64(h.page()),
	}
	page, err := w.ask(ctx, request, next)
	// Only a node that is behind is asked to wait. Any other would wait for the next event of a quiet
	// range, and all late watches of the stream would wait with it.
	if err == nil && !position.From(page.Through).After(after) {
		request.WaitMillis = readWaitMillis
		page, err = w.ask(ctx, request, next)
	}
	if err != nil {
		return nil, err
	}
	if next < page.Compacted { // a node still has it in memory, for those who follow closely
		return nil, &api.Error{Kind: api.KindCompacted, Compacted: page.Compacted}
	}
	page.Events = slices.DeleteFunc(forget(page.Events, page.Compacted), func(e *kvpb.Event) bool { return !w.wants(e) })
	return page, nil
}

// divide parts events that are all up to a position into those of whole
// revisions and the beginning of one whose rest is to come.
func divide(events []*kvpb.Event, through *kvpb.Position) (whole, partial []*kvpb.Event, at api.Position) {
	at = position.From(through)
	n := len(events)
	for n > 0 && events[n-1].Kv.ModRevision > wholeUpTo(at) {
		n--
	}
	return events[:n:n], events[n:], at
}

// wholeUpTo is the last revision that is whole at a position.
func wholeUpTo(p api.Position) int64 {
	if p == api.End(p.Revision) {
		return p.Revision
	}
	return p.Revision - 1
}
