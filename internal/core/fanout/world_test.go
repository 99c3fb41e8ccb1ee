package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// world is a store, two replicas of the fan-out, a node and its watchers. The node takes a stream from one replica. Its messages
// reach each watcher in order, but late, and runs of them are lost.
type world struct {
	*rand.Rand
	limits   fanout.Limits
	truth    []*kvpb.Event
	revision int64
	now      fanout.Instant
	logs     [2]*fanout.Log
	source   int // the replica that runs the stream
	stream   *fanout.Stream
	poll     delivery.Poll // has the node's position
	watchers []*watcher
	links    []*link // of each watcher
	// mutate, where set, alters a message before it is published; false drops it.
	mutate func(fanout.Message) bool
	// knowing: the replicas know who subscribes.
	knowing bool
}

// link carries messages and answers to one watcher.
type link struct {
	inbox []any
	cut   bool
}

var keys = func() (keys [][]byte) {
	for _, dir := range []string{"/", "/a/", "/a/b/", "/c/", "x/"} {
		for i := range 3 {
			keys = append(keys, fmt.Appendf(nil, "%sk%d", dir, i))
		}
	}
	long := "/a/" + strings.Repeat("y", 1100)
	return append(keys, []byte("/a"), []byte("/a/"), []byte("/a/b"), []byte(long), []byte(long+"/z"))
}()

func newWorld(seed uint64, mutate func(fanout.Message) bool) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), mutate: mutate}
	w.limits = fanout.Limits{QueueEvents: 30, Prefixes: 8 << w.IntN(4), Tails: 10 + w.IntN(50),
		Batch: 1 + w.IntN(8), WindowEvents: 20 + w.IntN(500), WindowBytes: 1 << 20}
	w.knowing = seed%2 == 0
	for i := range w.logs {
		w.logs[i] = fanout.NewLog(w.limits, api.Position{})
	}
	for _, prefix := range []string{"", "a", "a.b", "c", "~.x"} {
		w.watchers = append(w.watchers, newWatcher(prefix, false))
	}
	for _, key := range []string{"a", "a.b", "a.k1", "c.k0", "~.x.k2", "k1"} {
		w.watchers = append(w.watchers, newWatcher(key, true))
	}
	for range w.watchers {
		w.links = append(w.links, new(link))
	}
	w.open(0)
	return w
}

// commit adds a revision, now and then one that is larger than the queue.
func (w *world) commit() {
	w.revision += 1 + int64(w.IntN(2))
	n := 1
	switch w.IntN(10) {
	case 0:
		n = 2 + w.IntN(len(keys)-2)
	case 1, 2:
		n = 2 + w.IntN(3)
	}
	chosen := w.Perm(len(keys))[:n]
	if w.IntN(40) == 0 { // keys repeat, which makes it long; no matter here
		for range 3 {
			chosen = append(chosen, w.Perm(len(keys))...)
		}
	}
	for sub, k := range chosen {
		e := &kvpb.Event{Kv: &kvpb.KeyValue{Key: keys[k], ModRevision: w.revision}, Sub: int64(sub), Last: sub == len(chosen)-1}
		if w.IntN(4) == 0 {
			e.Type = kvpb.Event_DELETE
		} else {
			e.Kv.Value, e.Kv.CreateRevision, e.Kv.Version = fmt.Append(nil, w.revision, sub), 1, 1
		}
		w.truth = append(w.truth, e)
	}
}

// after gives at most n events after a position, and what they reach.
func (w *world) after(p api.Position, n int) ([]*kvpb.Event, api.Position) {
	i := sort.Search(len(w.truth), func(i int) bool { return eventPlace(w.truth[i]).pos.After(p) })
	events := w.truth[i:min(i+n, len(w.truth))]
	if len(events) == 0 {
		return nil, p
	}
	last := events[len(events)-1]
	if last.Last {
		return events, api.End(last.Kv.ModRevision)
	}
	return events, eventPlace(last).pos
}

// feed gives a replica the next page of at most n events.
func (w *world) feed(i, n int) { w.logs[i].Add(w.page(w.logs[i].Snapshot().Through(), n)) }

func (w *world) page(after api.Position, n int) *kvpb.FeedResponse {
	events, through := w.after(after, n)
	return &kvpb.FeedResponse{Events: events, Through: position.Wire(through)}
}

// publish delivers the stream's next batch, or answers its request for events that the log lacks.
func (w *world) publish() {
	log := w.logs[w.source].Snapshot()
	batch, messages, request := w.stream.Next(log, w.now)
	if request != nil {
		w.stream.Stored(log, w.page(position.Clamped(request.After), 1+w.IntN(40)))
	}
	if batch == nil {
		return
	}
	for _, m := range messages {
		if w.mutate == nil || w.mutate(m) {
			w.send(m)
		}
	}
	w.poll.After, w.poll.Received = batch.Through, batch.Offset+batch.Size
	w.stream.Poll(w.poll)
}

func (w *world) send(m fanout.Message) {
	for i, watcher := range w.watchers {
		if l := w.links[i]; watcher.subscribed(m.Subject) && !l.cut {
			l.inbox = append(l.inbox, m)
		}
	}
}

// open lets the node take a new stream from a replica.
func (w *world) open(i int) {
	w.poll = delivery.Poll{HasLeader: true, Stream: w.poll.Stream + 1_000_000, After: w.poll.After}
	w.source, w.stream = i, fanout.NewStream(w.limits, w.poll, w.subscribed)
}

// restart replaces a replica by a new process, which begins at the end of the store.
func (w *world) restart(i int) {
	w.logs[i] = fanout.NewLog(w.limits, api.End(w.revision))
	if w.source == i {
		w.open(w.IntN(2))
	}
}

// subscribed is what a replica knows of the node's subscribers. A watcher whose link is cut has no subscription.
func (w *world) subscribed(subject string) bool {
	for i, watcher := range w.watchers {
		if watcher.subscribed(subject) && !w.links[i].cut {
			return true
		}
	}
	return !w.knowing || subject == api.SubjectProgress
}

// ask sends a history request to the stream's replica, whose answer queues up behind what the node has delivered.
func (w *world) ask(i int) {
	c, l := w.watchers[i], w.links[i]
	c.asking = true
	c.ask++
	if l.cut {
		return
	}
	view := fanout.ViewOf(w.logs[w.source])
	limit := 1 + w.IntN(20)
	page, ok := view.History(fanout.Query{Range: c.keys, Since: c.at, Limit: limit, Bytes: 1 << 20})
	if !ok {
		page = w.stored(c, limit, view.Through())
	}
	l.inbox = append(l.inbox, answer{ask: c.ask, page: page})
}

// stored is a node's answer, whose store may be ahead of what is published, or
// behind.
func (w *world) stored(c *watcher, limit int, published api.Position) (page fanout.Page) {
	events, through := w.after(c.at, 1+w.IntN(200))
	page.Through = through
	for i, e := range events {
		if !c.keys.Contains(e.Kv.Key) {
			continue
		}
		if len(page.Events) == limit {
			page.Through = eventPlace(events[i-1]).pos
			break
		}
		page.Events = append(page.Events, e)
	}
	page.More = published.After(page.Through)
	return page
}

// receive lets a watcher work off some of what reached it.
func (w *world) receive(i, n int) {
	l := w.links[i]
	for range min(n, len(l.inbox)) {
		m := l.inbox[0]
		l.inbox = l.inbox[1:]
		if w.watchers[i].receive(m) {
			w.ask(i)
		}
	}
}

// heal ends some cuts.
func (w *world) heal() {
	for _, l := range w.links {
		l.cut = l.cut && w.IntN(3) > 0
	}
}

// check compares what a watcher delivered with the truth.
func (w *world) check(c *watcher) error {
	var want [][]place
	for _, e := range w.truth {
		if !c.keys.Contains(e.Kv.Key) {
			continue
		}
		p := eventPlace(e)
		if n := len(want); n > 0 && want[n-1][0].pos.Revision == p.pos.Revision {
			want[n-1] = append(want[n-1], p)
		} else {
			want = append(want, []place{p})
		}
	}
	for i := range max(len(want), len(c.delivered)) {
		switch {
		case i >= len(want):
			return fmt.Errorf("%s: delivered %v, which is too much", c.name, c.delivered[i])
		case i >= len(c.delivered):
			return fmt.Errorf("%s: %v was never delivered; it stands at %v", c.name, want[i], c.at)
		case !slices.Equal(want[i], c.delivered[i]):
			return fmt.Errorf("%s: delivered %v, want %v", c.name, c.delivered[i], want[i])
		}
	}
	return nil
}
