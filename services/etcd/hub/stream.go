package hub

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Spec is what a watch is to hear of.
type Spec struct {
	Key, End        string // as in a range of etcd's; End of one zero byte: everything from Key on
	From            int64  // the first revision, 0 from now on; it may be in the future
	PrevKV          bool   // with the states before
	NoPut, NoDelete bool
	Notify          bool   // it hears of progress at every interval of its stream without events
	Fragment        bool   // comes back with each batch
	Users           uint64 // the revision of the users at which Stream.May let it read; 0: it is to be asked
	Generation      uint64 // of the hub, before Users was read
}

// Kind says what a Message tells.
type Kind int

const (
	// None is no message.
	None Kind = iota
	// Created: the watch is in place. Of those without From, all events after
	// Revision follow. If Refused says why, it is not, and Watch is All.
	Created
	// Events: Batch.
	Events
	// Progress: all events up to Revision were given. Watch is All where that is
	// said of all watches of the stream.
	Progress
	// Canceled: there is nothing after this. Compacted is set if the revisions
	// that the watch needed next are compacted up to there.
	Canceled
)

// All stands for all watches of a stream.
const All = -1

// Message is what a stream's client is told.
type Message struct {
	Kind      Kind
	Watch     int64
	Revision  int64 // where the hub, or a watch that is late, stands
	Compacted int64
	Refused   string
	Batch     *Batch
	Fragment  bool // as the watch was asked for
	// Generation is the hub's that Revision belongs to.
	Generation uint64

	begins *watch // late, and in line once all before this was taken
	bytes  int    // in the queue
}

// Why a watch is refused, in etcd's words.
const (
	refusedDuplicate = "mvcc: duplicate watch ID provided on the WatchStream"
	refusedEmpty     = "mvcc: watcher range is empty"
)

// Stream is the watches of one client, whose messages come in one sequence. One
// goroutine calls Next, any others the rest.
type Stream struct {
	// May tells why the client may not read a range, if it may not. It is asked again when
	// the users of the store change. Set it before the first Watch; nil lets it read all.
	May func(ctx context.Context, key, end string) (refusal string, err error)
	// Fragments says that the reader uses Batch.Send and not Batch.Wire. Then a watch with Spec.Fragment
	// gets revisions of any size. Set it before the first Watch.
	Fragments bool

	hub   *Hub
	quiet *time.Ticker

	// Guarded by hub.mu.
	watches map[int64]*watch
	nextID  int64
	late    int   // how many of them are
	wanted  int64 // progress of all, to this revision at least; 0 if it is not
	closed  bool

	mu      sync.Mutex
	wake    wait.Signal // holds one when there is something for Next
	room    wait.Signal // holds one when there is room for the client's requests
	queue   []Message
	bytes   int
	line    []*watch // late ones that are to be brought forward, the next one first
	history bool     // it is the line's turn, and then the queue's
}

// Stream begins a stream whose watches hear of progress at an interval.
func (h *Hub) Stream(interval time.Duration) *Stream {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count(1)
	h.needed.Notify()
	s := &Stream{hub: h, quiet: time.NewTicker(interval), watches: make(map[int64]*watch),
		wake: wait.NewSignal(), room: wait.NewSignal()}
	h.open[s] = struct{}{}
	return s
}

// count counts streams, which share the memory of the queues.
func (h *Hub) count(n int) {
	h.streams += n
	h.unused = time.Now()
	h.share.Store(int64(min(max(h.bounds.queues/max(h.streams, 1), queueBytesMin), queueBytesMax)))
}

// Close ends the stream and its watches.
func (s *Stream) Close() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	s.quiet.Stop()
	delete(s.hub.open, s)
	delete(s.hub.asking, s)
	if len(s.watches) > 0 { // the client may reconnect
		s.hub.demanded = time.Now()
	}
	for _, w := range s.watches {
		w.leave()
	}
	s.hub.count(-1)
}

// Watch begins a watch under an id, 0 for one that is free, which is confirmed
// or refused by the message Created. It waits while the hub does not know where
// the store stands, and fails only when ctx ends.
func (s *Stream) Watch(ctx context.Context, id int64, spec Spec) error {
	h := s.hub
	for h.mu.Lock(); !h.hasBegun(); h.mu.Lock() {
		h.mu.Unlock()
		if err := h.await(ctx); err != nil {
			return err
		}
	}
	defer h.mu.Unlock()
	if keyspace.Empty(spec.Key, spec.End) {
		s.refuse(refusedEmpty)
		return nil
	}
	if spec.Generation != h.Generation() {
		spec.Users = 0
	}
	if id == 0 {
		for s.watches[s.nextID] != nil {
			s.nextID++
		}
		id = s.nextID
		s.nextID++
	} else if s.watches[id] != nil {
		s.refuse(refusedDuplicate)
		return nil
	}
	now := h.now()
	w := &watch{id: id, stream: s, users: spec.Users, next: spec.From, notify: spec.Notify, fragment: spec.Fragment, created: now,
		scope: scope{key: spec.Key, end: spec.End, prev: spec.PrevKV, noPut: spec.NoPut, noDelete: spec.NoDelete}}
	if w.resume = w.next; w.next == 0 {
		w.next, w.resume = now+1, now
	}
	s.watches[id] = w
	created := Message{Kind: Created, Watch: id, Revision: now}
	if w.next > max(h.at, h.window.floor()) && w.authorized(h.users) {
		h.index.add(w)
	} else {
		s.late++
		w.after = api.End(w.next - 1)
		created.begins = w
	}
	s.put(created)
	return nil
}

// now is the newest revision that a client may know of: the hub may not be so far.
func (h *Hub) now() int64 {
	seen, _ := h.source.Seen()
	return max(h.at, seen)
}

// Refuse tells the client that a watch it asked for is not to be had.
func (s *Stream) Refuse(reason string) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.refuse(reason)
}

func (s *Stream) refuse(reason string) {
	s.put(Message{Kind: Created, Watch: All, Revision: s.hub.now(), Refused: reason})
}

// Cancel ends a watch, which the message Canceled confirms. It does nothing
// where there is no such watch.
func (s *Stream) Cancel(id int64) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if w := s.watches[id]; w != nil {
		w.leave()
		s.put(Message{Kind: Canceled, Watch: id, Revision: s.hub.now()})
	}
}

// Progress asks for one message of progress for All. It comes when no watch is
// late or begins in the future, and tells of no older revision than any that a
// client of this process was told of before.
func (s *Stream) Progress() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	seen, _ := s.hub.source.Seen()
	s.wanted = max(seen, 1)
	s.hub.asking[s] = struct{}{}
	s.tell()
}

// tell answers Progress, if it was called and can be answered.
func (s *Stream) tell() {
	if s.wanted == 0 || s.wanted > s.hub.at || s.late > 0 {
		return
	}
	for _, w := range s.watches {
		if !w.begun() {
			return
		}
	}
	for _, w := range s.watches {
		w.resume = s.hub.at + 1
	}
	s.wanted = 0
	delete(s.hub.asking, s)
	s.put(Message{Kind: Progress, Watch: All, Revision: s.hub.at})
}

// notify tells the watches that want it, and have heard nothing since the last
// interval, of progress.
func (s *Stream) notify() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, w := range s.watches {
		if w.notify && w.topic != nil && w.begun() && !w.heard {
			w.progress()
		}
		w.heard = false
	}
}

// Next waits for the next message. It fails only when ctx ends.
func (s *Stream) Next(ctx context.Context) (Message, error) {
	for {
		m, late := s.pop()
		if late != nil {
			generation := s.hub.Generation()
			m = late.forward(ctx)
			if m.Generation = generation; m.Kind == Events && generation != s.hub.Generation() {
				continue // Reset has canceled the watch, and these may be events of the new store
			}
		}
		switch {
		case m.Kind != None:
			return m, nil
		case late != nil && ctx.Err() == nil:
			continue
		}
		select {
		case <-s.wake:
		case <-s.quiet.C:
			s.notify()
		case <-ctx.Done():
			return Message{}, ctx.Err()
		}
	}
}

// pop takes the next message, or the next watch that is late, in turns.
func (s *Stream) pop() (m Message, late *watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for m.Kind == None {
		if len(s.line) > 0 && (s.history || len(s.queue) == 0) {
			s.history = false
			late, s.line = s.line[0], s.line[1:]
			return m, late
		}
		s.history = true
		if len(s.queue) == 0 {
			return m, nil
		}
		m, s.queue[0] = s.queue[0], Message{}
		s.queue = s.queue[1:]
		s.bytes -= m.bytes
		if m.begins != nil {
			s.line = append(s.line, m.begins)
		}
		if len(s.queue) < requestsMax {
			s.room.Notify()
		}
	}
	return m, nil
}

// Ready waits until the client has taken enough of what it was told to be heard
// again. It fails only when ctx ends.
func (s *Stream) Ready(ctx context.Context) error {
	for {
		s.mu.Lock()
		n := len(s.queue)
		s.mu.Unlock()
		if n < requestsMax {
			return nil
		}
		select {
		case <-s.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// put queues a message whatever the queue holds.
func (s *Stream) put(m Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.weigh(&m)
	s.append(m)
}

func (s *Stream) append(m Message) {
	m.Generation = s.hub.Generation()
	s.queue = append(s.queue, m)
	s.bytes += m.bytes
	s.wake.Notify()
}

// weigh finds what a message would take in the queue: watches of one range have
// the same batch, one after the other.
func (s *Stream) weigh(m *Message) {
	m.bytes = messageBytes
	if n := len(s.queue); m.Batch != nil && (n == 0 || s.queue[n-1].Batch != m.Batch) {
		m.bytes = m.Batch.bytes
	}
}

// offer queues a message if there is room. The caller has the hub's lock.
func (s *Stream) offer(m Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.weigh(&m)
	n := len(s.queue)
	if n > 0 && s.bytes+m.bytes > int(s.hub.share.Load()) || n > queuedMin+queuedEach*len(s.watches) {
		return false
	}
	s.append(m)
	return true
}
