package client

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// watchMessages bounds the messages between the connection and the watches of a
// client, which take them at once whatever their readers do; a burst past the
// bound is lost and read again from the history.
const watchMessages = 8192

// sharedEvents is how many events are kept as readers were given them,
// sharedBytes bounds their values.
const (
	sharedEvents = 128
	sharedBytes  = 4 << 10
)

// listener gives the watches of a client what its connection hears for them.
// Watches of the same scope share its subscriptions: each message crosses the
// network and is decoded once. Everything comes through one channel, which keeps
// the order in which the publisher sent.
type listener struct {
	conn     *transport.Conn
	nc       *nats.Conn
	prefix   transport.Prefix
	messages chan *nats.Msg
	running  context.Context // ends when nobody listens
	stop     context.CancelFunc
	replies  replyMonitor
	heard    atomic.Uint64                        // progress messages
	given    [sharedEvents]atomic.Pointer[shared] // by revision

	scheduler       scheduler
	progressWaiters progressWaiters
	reconnecting    func(link context.Context) // see Client.shedWatches
	began           time.Time
	aliveAt         atomic.Int64 // since began: see alive

	mu         sync.Mutex // before that of a Watcher
	progress   *nats.Subscription
	dropped    int                           // progress messages that did not fit, as last seen
	last       watchstate.Progress           // the last progress message
	lastUID    string                        // of its store
	crowded    bool                          // since then, messages may have been dropped
	added      int                           // topics so far
	anyRefused bool                          // a topic may be
	topics     map[string]*topic             // by the subject of their events
	subs       map[*nats.Subscription]*topic // by those of their events and tails
}

// topic is what is heard of a scope.
type topic struct {
	subject      string // of the events
	depth        int
	number       int // newer topics have higher ones
	events, tail *nats.Subscription
	refusedPolls int        // NATS refuses them: see refused.go
	dropped      int        // messages that did not fit, as last seen
	watches      []*Watcher // each knows its place
	unrelated    unrelated
	tailOnly     bool // events is unsubscribed: see weigh
}

// shared is an event that is all of its revision, as readers are given it.
type shared struct {
	from   *kvpb.Event
	events []Event
}

// listen adds a watch to the listener, and begins one for the first watch.
func (c *Client) listen(w *Watcher) error {
	c.listening.Lock()
	defer c.listening.Unlock()
	l := c.listener
	if l == nil {
		l = &listener{conn: c.conn, nc: c.nc, prefix: c.prefix, messages: make(chan *nats.Msg, watchMessages),
			topics: make(map[string]*topic), subs: make(map[*nats.Subscription]*topic), began: time.Now()}
		l.scheduler.ask, l.scheduler.delayed = (&catchUp{c: c, l: l}).ask, map[time.Duration]*delayed{}
		l.reconnecting = func(link context.Context) { c.shedWatches(l, link) }
		c.hear.Do(c.hearRefusals)
		link := l.conn.Current()
		if err := l.subscribe(api.SubjectProgress, &l.progress); err != nil {
			return err
		}
		l.running, l.stop = context.WithCancel(context.Background())
		go l.run(link)
		go (&confirmer{c: c, l: l}).run()
		if c.silence != nil {
			go c.silence.watch(l)
		}
		c.listener = l
	}
	err := l.add(w)
	c.rest()
	return err
}

// ignore takes a watch out of the listener, which ends with the last.
func (c *Client) ignore(w *Watcher) {
	c.listening.Lock()
	defer c.listening.Unlock()
	c.listener.remove(w)
	c.rest()
}

// rest ends the listener if nobody listens.
func (c *Client) rest() {
	if l := c.listener; len(l.topics) == 0 {
		unsubscribe(l.progress)
		l.stop()
		c.listener = nil
	}
}

func (l *listener) subscribe(subject string, to **nats.Subscription) (err error) {
	if l.prefix.Err != nil {
		return l.prefix.Err
	}
	subject = l.prefix.Text + subject
	if *to, err = l.nc.ChanSubscribe(subject, l.messages); err != nil {
		return api.Errorf(api.KindUnavailable, "cannot subscribe to %s: %v", subject, err)
	}
	return nil
}

func unsubscribe(sub *nats.Subscription) {
	if sub != nil {
		_ = sub.Unsubscribe() // fails only where the connection is gone, and it with it
	}
}

func (l *listener) add(w *Watcher) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.topics[w.scope.Events]
	if t == nil {
		l.added++
		t = &topic{subject: w.scope.Events, depth: w.scope.Depth, number: l.added}
		err := l.subscribe(w.scope.Events, &t.events)
		if err == nil {
			err = l.subscribe(w.scope.Tail, &t.tail)
		}
		if err != nil {
			unsubscribe(t.events)
			return err
		}
		l.topics[t.subject], l.subs[t.events], l.subs[t.tail] = t, t, t
	}
	if t.tailOnly && w.scope.Match == nil {
		if err := l.resubscribe(t); err != nil {
			return err
		}
	}
	w.listener, w.topic, w.place = l, t, len(t.watches)
	t.watches = append(t.watches, w)
	return nil
}

func (l *listener) remove(w *Watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, last := w.topic, len(w.topic.watches)-1
	t.watches[w.place] = t.watches[last]
	t.watches[w.place].place = w.place
	t.watches[last] = nil
	t.watches = t.watches[:last]
	if last == 0 {
		unsubscribe(t.events)
		unsubscribe(t.tail)
		delete(l.topics, t.subject)
		delete(l.subs, t.events)
		delete(l.subs, t.tail)
	}
}

// twin reports whether another watch of the same span is in place.
func (l *listener) twin(w *Watcher) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(w.topic.watches) == 0 {
		return false
	}
	first := w.topic.watches[0]
	select {
	case <-first.joined:
		return !first.acting && !w.acting && bytes.Equal(first.span.key, w.span.key) && bytes.Equal(first.span.end, w.span.end)
	default:
		return false
	}
}

// run gives out what comes, until nobody listens or the client is closed.
func (l *listener) run(link context.Context) {
	for {
		select {
		case <-l.running.Done():
			return
		case <-l.conn.Closed():
			for _, w := range l.all() {
				w.end(errConnectionClosed)
			}
			return
		case <-link.Done():
			link = l.conn.Current()
			go l.reconnecting(link)
			for _, w := range l.all() {
				w.step((*watchstate.State).Interrupted)
			}
		case m := <-l.messages:
			l.receive(m)
		}
	}
}

func (l *listener) all() (list []*Watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.topics {
		list = append(list, t.watches...)
	}
	return list
}

// receive gives a message to the watches that it is for.
func (l *listener) receive(m *nats.Msg) {
	if fromJetStream(m) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crowded = l.crowded || len(l.messages) > watchMessages/2
	if m.Sub == l.progress {
		l.receiveProgress(m)
		return
	}
	switch t := l.subs[m.Sub]; {
	case t == nil: // nobody listens any more
	case m.Sub == t.events:
		t.hears()
		e, err := watchstate.ParseLive(strings.TrimPrefix(m.Subject, l.prefix.Text), m.Header, m.Data, t.depth)
		give(t, uidOf(m.Header), err, func(s *watchstate.State) { s.Live(e) })
		if err == nil {
			t.weigh(e.Event.GetKv().GetKey(), m)
		}
	default:
		end, err := watchstate.ParseTail(m.Header)
		give(t, uidOf(m.Header), err, func(s *watchstate.State) { s.Tail(end) })
	}
}

// give gives a message of a store to the watches of a topic. One that cannot be read, or
// that may be of another store, is as good as lost.
func give(t *topic, uid string, err error, message func(*watchstate.State)) {
	for _, w := range t.watches {
		if w.accepts(uid) && err == nil {
			w.step(message)
		} else {
			w.step((*watchstate.State).Interrupted)
		}
	}
}

func (t *topic) give(message func(*watchstate.State)) {
	for _, w := range t.watches {
		w.step(message)
	}
}

// increased tells that subscriptions lost messages since it was last asked.
func increased(seen *int, subs ...*nats.Subscription) bool {
	sum := 0
	for _, sub := range subs {
		n, _ := sub.Dropped() // fails only where the subscription is gone
		sum += n
	}
	before := *seen
	*seen = sum
	return sum != before
}

// revision is what a reader is given. Readers of one event, who are at it at
// about the same time, share it.
func (l *listener) revision(r watchstate.Revision) Revision {
	e := r.Events[0]
	if len(r.Events) > 1 || len(e.GetKv().GetValue()) > sharedBytes {
		return revisionOf(r)
	}
	at := &l.given[r.Revision%sharedEvents]
	s := at.Load()
	if s == nil || s.from != e {
		s = &shared{e, revisionOf(r).Events}
		at.Store(s)
	}
	return Revision{Revision: r.Revision, Events: s.events, More: r.More}
}

func revisionOf(r watchstate.Revision) Revision {
	list := make([]Event, len(r.Events))
	for i, e := range r.Events {
		list[i] = eventOf(e)
	}
	return Revision{Revision: r.Revision, Events: list, More: r.More}
}
